# The page "Kubernetes" of the manual explains these values.

# For a parent chart that lists this one with `condition: helenus.enabled`.
enabled: true

# The objects are named RELEASE-helenus. The first value replaces "helenus", and the second one the
# whole name. They cannot be changed after the installation.
nameOverride: ""
fullnameOverride: ""

global:
  # Replaces the registry of image.repository.
  imageRegistry: ""
  # These are used in addition to image.pullSecrets.
  imagePullSecrets: []

# Number of nodes. Lowering it decommissions nodes, except that 0 only stops all of them.
replicas: 3

image:
  repository: helenus
  # Default: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# These three cannot be changed after the installation.
clusterName: helenus
datacenter: datacenter1
# Default: the zone of the machine on which a pod first runs, or rack1 if that has no zone.
rack: ""

# Host names or addresses of nodes in another datacenter. If there are any, this release joins their
# cluster and does not create one. It then needs existingSecret.
seeds: []

# Serves DynamoDB's API on port 8000 of the pods and of the Service for clients.
dynamodb: false

# Clients must log in with a password.
authentication: true
# A Secret with the keys internode.key and password. Default: the chart generates both.
existingSecret: ""

# Any option of helenusd, as in helenus.yaml, except those that the chart sets.
config: {}

# CQL scripts by their names. Each runs once, in the order of the names, when all nodes are up.
initScripts: {}
# A Secret whose keys are more scripts, such as those that contain passwords.
initScriptsSecret: ""

# The Service that is the contact point for clients.
service:
  # ClusterIP, NodePort or LoadBalancer. Default: ClusterIP.
  type: ""
  annotations: {}
  loadBalancerSourceRanges: []
  # Cluster or Local, for a NodePort or a LoadBalancer. Only Local keeps the addresses of clients,
  # which CIDR groups and the limit on failed logins need. Default: Cluster.
  externalTrafficPolicy: ""

# Each list has the format of `from` in a NetworkPolicy, but an empty one admits nobody.
networkPolicy:
  enabled: false
  # Who may use CQL and DynamoDB's API. Default: the pods of this namespace.
  clients: [{podSelector: {}}]
  # Who may read the metrics, with prometheus.enabled.
  monitors: [{podSelector: {}}]
  # The nodes of other datacenters.
  peers: []

resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {cpu: 2, memory: 2Gi}

storage:
  size: 10Gi
  # Default: the default StorageClass.
  className: ""

tls:
  # A Secret of the type kubernetes.io/tls. If it is set, clients must use TLS.
  secretName: ""
  # Clients must show a certificate that ca.crt of that Secret has signed.
  requireClientCertificates: false

backup:
  # If this is set, the cluster keeps a continuous backup there, for example in s3://bucket/prod.
  location: ""
  keep: 14d
  # The time between two base backups. If it is empty, the volume of the commit logs decides.
  baseInterval: ""
  # A Secret whose key `credentials` has the format of ~/.aws/credentials.
  credentialsSecret: ""
  # A Secret with the key backup.key. If it is set, the backup is encrypted.
  keySecret: ""

prometheus:
  # Opens port 7199 of each pod for reading without a login, and annotates the pods for scraping.
  enabled: false
  # Also creates a PodMonitor with these labels, for the Prometheus Operator.
  podMonitor: false
  podMonitorLabels: {}

# What the scheduler does if it cannot spread the pods evenly: ScheduleAnyway or DoNotSchedule.
spread:
  zones: ScheduleAnyway
  machines: ScheduleAnyway

# These change the timing of the probes, for example {periodSeconds: 5, failureThreshold: 10}.
startupProbe: {}
livenessProbe: {}
readinessProbe: {}

# How long an updated pod must be ready before the next one restarts, so that drivers reconnect.
minReadySeconds: 15
# The longest time for a decommission. A node that only restarts stops at once.
terminationGracePeriodSeconds: 604800

# The user ID of the image. Where the platform assigns IDs, as OpenShift does, set these to null.
podSecurityContext:
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999

# These go into the Kubernetes objects as they are.
serviceAccountAnnotations: {}
podAnnotations: {}
podLabels: {}
nodeSelector: {}
affinity: {}
tolerations: []
priorityClassName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
