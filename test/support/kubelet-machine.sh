#!/bin/sh
# A Kubernetes of one machine: etcd, the control plane, containerd and a kubelet. It has no DNS, kube-proxy or storage.
# Runs in the current folder, which has images.tar and the API server's keys, until its input ends.
#
# Its programs have network, mount and PID namespaces of their own, so they end together, and have no way out.
set -eu

if [ $$ != 1 ]; then
  group=henge-kubelet-$$
  hierarchies=$(awk '$3 == "cgroup" || $3 == "cgroup2" { print $2 }' /proc/mounts)
  for hierarchy in $hierarchies; do
    mkdir -p "$hierarchy/$group"
    # In cgroup v1, a new cpuset is empty.
    for file in cpuset.cpus cpuset.mems; do
      if [ -f "$hierarchy/$file" ]; then cat "$hierarchy/$file" >"$hierarchy/$group/$file"; fi
    done
  done
  status=0
  unshare --mount --pid --uts --fork --kill-child --mount-proc sh "$0" "$group" || status=$?
  for hierarchy in $hierarchies; do find "$hierarchy/$group" -depth -type d -delete; done
  exit $status
fi

# Pods look for the API server at the first address of the services.
api=10.96.0.1
hostname machine
ip link set lo up
ip link add machine type veth
ip address add $api/32 dev machine
ip link set machine up

for folder in /run /var/lib /var/log; do mount -t tmpfs tmpfs $folder; done
# A kubelet changes these settings of the whole kernel, so it gets files in their place.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  if [ -e "/proc/sys/${setting%=*}" ]; then mount --bind "$file" "/proc/sys/${setting%=*}"; fi
done
mount --make-rshared /

mkdir networks
cat >networks/pods.conflist <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "bridge", "bridge": "pods", "isDefaultGateway": true,
  "ipam": { "type": "host-local", "subnet": "10.244.0.0/24" } }] }
END
cat >containerd.toml <<END
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.internal.v1.opt"]
path = "$PWD/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:latest"
disable_apparmor = true
# Lowering the score needs CAP_SYS_RESOURCE.
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/networks" }
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
cgroupRoot: /$1
enforceNodeAllocatable: []
failCgroupV1: false
failSwapOn: false
evictionHard: { memory.available: 1Mi }
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
resolvConf: ''
volumePluginDir: /var/lib/volume-plugins
END
echo 'administrator,admin,admin,system:masters' >tokens
cat >kubeconfig <<END
clusters: [{ name: test, cluster: { server: 'https://$api', insecure-skip-tls-verify: true } }]
users: [{ name: test, user: { token: administrator } }]
contexts: [{ name: test, context: { cluster: test, user: test } }]
current-context: test
END

start() { "$@" >"$1.log" 2>&1 </dev/null & }
await() {
  for _ in $(seq 180); do "$@" >/dev/null 2>&1 && return; sleep 1; done
  tail -n 5 ./*.log >&2
  "$@" >&2
}

start containerd --config containerd.toml
start etcd --data-dir /var/lib/etcd
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $api --secure-port 443 --cert-dir . \
  --token-auth-file tokens --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/16 \
  --service-account-issuer https://kubernetes.default.svc --service-account-signing-key-file accounts.key \
  --service-account-key-file accounts.key --kubelet-preferred-address-types InternalIP
await ctr version
ctr --namespace k8s.io images import images.tar >/dev/null
await kubectl --kubeconfig kubeconfig get --raw /readyz
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file apiserver.crt
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $api
await kubectl --kubeconfig kubeconfig wait --for condition=Ready node/machine --timeout 0
echo ready
read -r _ || true
