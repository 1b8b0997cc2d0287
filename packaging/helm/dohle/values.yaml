# Required: where you pushed the image of `./dev package container`.
image: ""

# Empty: an installed release keeps its id, and a new one gets an id that follows from its namespace and name.
clusterId: ""

brokers:
  replicas: 3
  storage: 10Gi
  # With limits.memory, dohle.memory.max defaults to three quarters of it, and to at least 64 MiB.
  resources: {}

# The voters cannot change after the first start.
controllers:
  # Dedicated controllers. With 0, the first brokers are the controllers too.
  replicas: 0
  # How many brokers are controllers then. 0: three, or one if there are fewer brokers.
  combined: 0
  storage: 1Gi
  resources: {}

storageClass: ""

# Kafka settings, such as `num.partitions: 6`. The chart itself sets the listeners, node ids, roles, voters and log directories,
# and with tls also config.providers. Values need no escapes for a properties file. A Job stores min.insync.replicas in the cluster.
settings: {}

# Topics, schemas, users, ACLs and quotas. Each broker creates the missing ones before it is ready.
declare:
  # The text of the file, as from `--set-file declare.file=kafka.yaml`. It cannot refer to other files. A change restarts the pods.
  file: ""
  # A Secret with the environment variables that the file names in password-env.
  secretName: ""

# Set broker.rack to the pod's label topology.kubernetes.io/zone, and spread the pods over zones.
rackFromZone: false

# A Secret with tls.crt, tls.key (PKCS #8) and ca.crt. Nodes then need a certificate of that CA, and so do clients without scram.
# The certificate must be valid as a server and as a client, for NAME, *.NAME-nodes.NAMESPACE.svc and external.hosts.
# The nodes use a renewed certificate without a restart.
tls:
  secretName: ""

# A Secret whose keys are user names and whose values are passwords. Clients then log in with SCRAM-SHA-512. Needs tls.
scram:
  secretName: ""

# One Service for each broker, and the name under which clients outside the cluster reach it at port 9094.
external:
  hosts: []
  annotations: {}
  # true admits clients without a certificate or password there. Otherwise, hosts need tls.
  allowAnonymous: false

# The schema registry, at port 8081 of the release's Service. It admits the same clients as port 9092: with tls over HTTPS,
# and with scram by Basic authentication.
registry:
  enabled: false

# The web console, with HTTPS at port 9645 of the Service NAME-console. Needs scram, so that users log in.
console:
  enabled: false
  # Shown on every page. Empty: the release's name.
  clusterName: ""
  # The console's path in the browser, such as /kafka/.
  path: /
  # The addresses or CIDR blocks of the ingress controller's pods. The audit trail then has each user's own address.
  trustedProxies: []
  # A Secret with settings as environment variables, such as KAFKA_DOHLE_CONSOLE_OIDC_CLIENT_SECRET.
  secretName: ""
  service:
    type: ClusterIP
    annotations: {}
  ingress:
    # Empty: there is no Ingress.
    host: ""
    className: ""
    # A Secret with the certificate for that host. Empty: the ingress controller's default.
    tlsSecretName: ""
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

# A Deployment that backs up this cluster with `dohle backup create --follow`.
backup:
  # Either s3://BUCKET/PREFIX, or an existing PersistentVolumeClaim. The archive on a claim is /mnt/backup/archive.
  url: ""
  claimName: ""
  # As for tier.
  endpoint: ""
  region: ""
  secretName: ""
  # A Secret with key.pem, the key pair that encrypts the archive.
  keySecretName: ""
  # Further options, such as [--interval=3600].
  args: []
  # If set, the pod is ready only while the latest restore point is at most this old. `helm --wait` then waits for the first one.
  staleSeconds: 0
  resources: {}

# A Deployment that mirrors another cluster into this one with `dohle mirror run`.
mirror:
  # The source's bootstrap servers.
  from: ""
  # A Secret with client.properties for the source. Its other files, such as certificates, are in /mnt/secret.
  secretName: ""
  args: []
  # If set, the pod is ready only while the mirror is at most this far behind, and no partition has stopped.
  staleSeconds: 0
  resources: {}

# true: the platform assigns the pods' user id and fsGroup, instead of 1000. auto: true on OpenShift.
assignedUserId: auto

# As in a pod's spec. podSecurityContext is merged over the chart's.
podSecurityContext: {}
nodeSelector: {}
tolerations: []
affinity: {}
imagePullSecrets: []

# An existing service account for the nodes, the backup and the mirror.
serviceAccountName: ""

# With tls or an authorizer, the metrics name topics and groups only if settings has `dohle.http.trusted: true`. Without them, the lag alert names no group.
serviceMonitor:
  enabled: false
  # Or /metrics/kafka, for alerts that use Kafka's names.
  path: /metrics

# How long a pod that is told to stop waits until every replica is in sync.
inSyncWaitSeconds: 300
