# A cluster of three nodes with TLS, and etcd. docs/operating/kubernetes.md says how to install it. henge.yaml and monitor.yaml are
# made from the Helm chart in deploy/helm: change that one.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: henge
# With the Prometheus operator, add monitor.yaml.
resources: [namespace.yaml, etcd.yaml, henge.yaml]
images:
  - name: henge
    newTag: latest
secretGenerator:
  - name: henge-identity
    files: [identity/secret, identity/ca.crt, identity/node.crt, identity/node.key]
    # Nodes load new certificates without a restart.
    options: { disableNameSuffixHash: true }
