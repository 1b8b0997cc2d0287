# Required: where you pushed the image of `./dev package container`.
image: ""

# Do not change it, or the number of controllers, after the first start.
clusterId: 5L6g3nShT-eMCtK--X86sw

brokers:
  replicas: 3
  storage: 10Gi
  resources: {}

# With 0 replicas, the first three brokers (or the first one, with fewer) are the controllers too.
controllers:
  replicas: 0
  storage: 1Gi
  resources: {}

storageClass: ""

# Kafka settings, such as `num.partitions: 6`. The chart itself sets the listeners, node ids, roles, voters and log directories,
# and with tls also config.providers.
settings: {}

# Set broker.rack to the pod's label topology.kubernetes.io/zone, and spread the pods over zones.
rackFromZone: false

# A Secret with tls.crt, tls.key (PKCS #8) and ca.crt. Nodes then need a certificate of that CA to reach each other.
# The certificate must be valid as a server and as a client, for NAME, *.NAME-nodes.NAMESPACE.svc and external.hosts.
tls:
  secretName: ""

# A Secret whose keys are user names and whose values are passwords. Clients then log in with SCRAM-SHA-512. Needs tls.
scram:
  secretName: ""

# One Service for each broker, and the name under which clients outside the cluster reach it at port 9094.
external:
  hosts: []
  annotations: {}

# Tiered storage, for topics with remote.storage.enable=true.
tier:
  # s3://BUCKET/PREFIX
  url: ""
  # For a store other than Amazon S3.
  endpoint: ""
  region: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Not needed if the service account has a web identity.
  secretName: ""

# As in a pod's spec.
nodeSelector: {}
tolerations: []
affinity: {}
imagePullSecrets: []

# An existing service account for the nodes.
serviceAccountName: ""

# With scram or an authorizer, the metrics name topics and groups only if settings has `dohle.http.trusted: true`. The lag alert needs them.
serviceMonitor:
  enabled: false
  # Or /metrics/kafka, for alerts that use Kafka's names.
  path: /metrics

# How long a pod that is told to stop waits until every replica is in sync.
inSyncWaitSeconds: 300
