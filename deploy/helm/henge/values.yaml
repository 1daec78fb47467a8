# Only as a dependency of another chart: the name of a new cluster's objects, in place of RELEASE-ALIAS. `helm template`
# and Argo CD need it: see docs/operating/kubernetes.md#as-a-dependency. Alone, the chart takes the release's name.
fullnameOverride: ''

# The image that deploy/container/Dockerfile builds, in a registry that your machines can reach.
image: henge:latest

# Always, IfNotPresent or Never. Empty: Kubernetes pulls the tag `latest` at every start, and other tags if they are
# missing. The default image is in no registry, so it gets IfNotPresent.
imagePullPolicy: ''

# Number of nodes. When you reduce it, the nodes that go first hand all their data over.
replicas: 3

# Longest time that a node gets to hand its data over, or to wait until the cluster can spare it: six hours. A pod ends
# as soon as that is done.
terminationGracePeriodSeconds: 21600

# Settings of the nodes by the names that a file for `henge serve --config` has; docs/operating/deployment.md#configuration has them.
settings:
  # All memory of a node's store.
  memory: 1gb
  # Worker processes of a node. By default there would be one for each core of the machine.
  workers: 2
  # Copies of each item in a new cluster. `henge rf` changes it later.
  rf: 2
  # false: a slow node keeps leading its slots. See docs/operating/runbooks.md#slow-nodes.
  # demoteSlowNodes: true
  # `kubernetes`, or an etcd such as etcd:http://etcd:2379. Without it a release keeps its registry, and a new release
  # uses Kubernetes' API. `helm template` and Argo CD need this and `identity`: see docs/operating/kubernetes.md.
  # registry: kubernetes
  # `none`: callers inside the pod, such as a mesh's sidecar or `kubectl port-forward`, need a certificate like all others.
  # `loopback`: they may use plain HTTP, but with tlsClientAuth not for keys or commands.
  # Without it a release keeps what it has, and a new one gets `none`.
  # trustLocal: none

# Memory quotas, each with `min`, `max` or both: see docs/operating/usage.md#quotas. A change restarts no pod. For instance:
#   - { prefix: "shop:", min: 30% }
#   - { prefix: "crawl:", max: 2gb }
quotas: []

# Whether pods may write ConfigMaps and Leases although their registry is etcd, as `henge registry move` needs it.
registryRights: false

# A volume for the store's memory, so that a restarted node still has its data.
arena:
  # Gives each pod a PersistentVolumeClaim. Kubernetes cannot add or change it in an upgrade: see docs/operating/kubernetes.md.
  enabled: false
  # At least `settings.memory`, and twice that when a new version of Henge converts the file.
  size: 4Gi
  # Empty: the default class.
  storageClass: ''
  # Any other volume in place of a claim, for instance { emptyDir: { medium: Memory } }.
  volume: {}

# Whether Redis clients are served, at the Service NAME-redis on port 6379. They need TLS and a certificate, like all
# clients.
redis: false

# Whether clients that are set up for Redis Cluster are served, at the Service NAME on port 6380. They are sent on to
# the pods' addresses, so they must run in the same network, and check the TLS server name `henge`.
redisCluster: false

# What a pod gets. The memory must be at least `settings.memory` and 512 MiB for each worker. A limit that is
# not above `settings.memory` is refused. ../small.yaml has values for a trial on one small machine.
resources: { requests: { cpu: 1, memory: 2Gi }, limits: { memory: 2Gi } }

# Name of the Secret with the cluster's secret and certificates: secret, ca.crt, node.crt and node.key.
# It is mounted at /identity. For users, add users.json to it and set `settings.users` to /identity/users.json.
# Empty: a release keeps its Secret. A new release takes NAME-identity, and makes it if it is missing.
# A hook makes it, so `--no-hooks` leaves it out.
identity: ''

# Name of a Secret with ca.crt, tls.crt and tls.key, as cert-manager makes it. Then `identity` needs only `secret`.
tlsSecret: ''

# What must not hold two copies of an item. `zone`: a zone, or a machine where pods have no zone label. `machine`: a
# machine. Choose `machine` if all your machines are in one zone.
failureDomain: zone

# Address that the nodes listen on. [::] takes IPv4 and IPv6. Use 0.0.0.0 if the kernel was booted without IPv6.
listenHost: '[::]'

# More fields for the specification of the pods, for instance nodeSelector, tolerations or imagePullSecrets. A field
# that the chart sets too, such as securityContext, replaces the chart's as a whole.
pod: {}

# More labels and annotations for the pods.
podLabels: {}
podAnnotations: {}

# Whether Prometheus reads the metrics. This needs the Prometheus operator.
serviceMonitor: false

# Labels and annotations for the ServiceMonitor, such as the label by which your Prometheus selects it.
monitorLabels: {}
monitorAnnotations: {}

# If the nodes have users: name of a Secret with the `username` and `password` for Prometheus.
monitorLogin: ''
