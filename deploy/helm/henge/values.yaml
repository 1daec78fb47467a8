# The image that deploy/container/Dockerfile builds, in a registry that your machines can reach.
image: henge:latest

# Number of nodes. When you reduce it, the nodes that go first hand all their data over.
replicas: 3

# Longest time that a node gets to hand its data over: six hours. A pod ends as soon as its node has left.
terminationGracePeriodSeconds: 21600

# Settings of the nodes by the names that a file for `henge serve --config` has; docs/configuration.md has them.
settings:
  # All memory of a node's store.
  memory: 1gb
  # Worker processes of a node. By default there would be one for each core of the machine.
  workers: 2
  # Copies of each item. This cannot be changed later.
  rf: 2
  # The etcd of deploy/kubernetes/etcd.yaml, or your own.
  registry: etcd:http://etcd:2379

# What a pod gets. The memory must be at least `settings.memory` and 512 MiB for each worker.
resources: { requests: { cpu: 1, memory: 2Gi }, limits: { memory: 2Gi } }

# Name of the Secret with the cluster's secret and certificates: secret, ca.crt, node.crt and node.key.
identity: henge-identity

# More fields for the specification of the pods, for instance nodeSelector, tolerations or imagePullSecrets.
pod: {}

# Whether Prometheus reads the metrics. This needs the Prometheus operator.
serviceMonitor: false
