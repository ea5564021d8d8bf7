# See docs/kubernetes.md. A new key also needs an entry in values.schema.json.

image: ""  # required: the image of deploy/container/Containerfile, in a registry that the nodes can reach
imagePullPolicy: IfNotPresent
imagePullSecrets: []  # such as [{name: my-registry}]

driver: cairn.csi  # each installation in one Kubernetes cluster needs its own
kubeletDirectory: /var/lib/kubelet
clusterDomain: cluster.local
# true: copies go to different zones, and mounts read from their own. Changing it moves data between the chart's chunkservers.
zones: false

# An existing Cairn cluster. Leave `masters` and `secret` empty with servers.enabled.
cluster:
  masters: ""     # HOST:PORT,HOST:PORT,...
  secret: ""      # a Secret with ca.crt, client.crt and client.key
  tls: true       # false: the cluster runs without certificates, and needs no Secret
  directory: csi  # for new volumes, from the root of the cluster

storageClass:
  create: true
  name: cairn  # also of the VolumeSnapshotClass, which is created if Kubernetes knows snapshots
  default: false
  reclaimPolicy: Delete
  parameters: {}  # goal, maxFiles, trashTime, bytesPerSecond, changesPerSecond, changes, hard

# The mount on each node, which serves all its volumes.
mount:
  options: ""         # as in docs/mount.md, such as "cache=1GiB,write_buffer=1GiB"
  hard: null          # false: calls fail with EIO while servers are down, unless storageClass.parameters.hard is set
  cacheDirectory: ""  # a directory on each node, for a disk cache; set its size with the option cache_size
  hostNetwork: false  # for a cluster that pods cannot reach, or whose exports name the nodes' networks
  staySeconds: 60     # how long the mount and its hold wait for each other when they are stopped
  nodeSelector: {}
  tolerations: [{operator: Exists}]
  podAnnotations: {}  # like the two above, also for the hold and the node plugin
  # Set no memory limit: at the limit, the kernel also kills the watchdog.
  resources: {requests: {cpu: 100m, memory: 512Mi}}

controller:
  nodeSelector: {}
  tolerations: []
  podAnnotations: {}  # like the two above, also for the chart's jobs
  resources: {requests: {cpu: 50m, memory: 256Mi}}
  sidecarSeLinuxType: spc_t  # the type of privileged containers; nodes without SELinux ignore it
  provisionerImage: registry.k8s.io/sig-storage/csi-provisioner:v6.3.0
  resizerImage: registry.k8s.io/sig-storage/csi-resizer:v2.2.1
  snapshotterImage: registry.k8s.io/sig-storage/csi-snapshotter:v8.6.0

# Run the masters and chunkservers in Kubernetes, too. Each server of a kind needs its own node.
servers:
  enabled: false
  force: false      # true: upgrade even if a server is not ready, or if there will be fewer servers
  ipv6: false       # true: pods have IPv6 addresses only; also applies to metrics.mounts
  storageClass: ""  # of their disks, preferably local ones; empty: the default class
  masters:
    replicas: 3
    size: 20Gi
    settings: {}  # keys of master.toml, such as {cluster: {default_goal: 2}} or {cluster.default_goal: 2}
    nodeSelector: {}
    tolerations: []
    podAnnotations: {}
    resources: {requests: {cpu: 250m, memory: 1Gi}}
  chunkservers:
    replicas: 3
    size: 100Gi
    settings: {}  # keys of chunkserver.toml
    nodeSelector: {}
    tolerations: []
    podAnnotations: {}
    resources: {requests: {cpu: 250m, memory: 1Gi}}

priorityClasses:
  mount: ""                            # empty: a class of the chart, with which a new mount evicts no pod
  node: system-node-critical           # for the hold and the node plugin
  controller: system-cluster-critical
  servers: system-cluster-critical
  quota: true                          # create the ResourceQuota that GKE requires for the classes system-*

metrics:
  mounts: false  # true: each node's mount serves its metrics, as the servers always do
  mountPort: 9421
  serviceMonitor: false     # true: create one for the Prometheus Operator
  alerts: false             # true: create a PrometheusRule, with the same labels; one serves all releases
  serviceMonitorLabels: {}  # those that your Prometheus selects, such as {release: prometheus}
