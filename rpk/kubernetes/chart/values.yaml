# Build the image from the Containerfile, and push it to a registry that the nodes can reach.
image: localhost/rpk:latest
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The operator decommissions a broker before it removes its pod.
replicas: 3
# Of the broker and its init container. Under a ResourceQuota on limits, add limits.memory.
resources:
  requests: {cpu: 500m, memory: 1Gi}
# These three also apply to the operator and the console, unless those have their own.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Of the brokers. The rule of oneBrokerPerNode is added to it.
affinity: {}
# false allows several brokers on one node, which then fail together.
oneBrokerPerNode: true
clusterDomain: cluster.local

# For every object and pod, but not the volume claims. A change restarts the brokers.
commonLabels: {}
commonAnnotations: {}
# For the brokers. The operator and the console have their own.
podLabels: {}
podAnnotations: {}
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
service:
  labels: {}
  annotations: {}
serviceAccount:
  annotations: {}

# Keys that replace the chart's, in all pods. The defaults are user and group 101 and a read-only root.
podSecurityContext: {}
containerSecurityContext: {}
openshift:
  # Omit runAsUser, runAsGroup and fsGroup, so that the platform assigns them.
  enabled: false

# Kubernetes does not allow these to change after the installation.
storage:
  size: 20Gi
  className: ""

# Cluster properties, with units as in a cluster file (7d, 1GiB). The operator applies changes.
clusterProperties: {}
# Cluster properties from your Secrets, such as cloud_storage_secret_key: {name: s3, key: secret-key}.
clusterPropertySecrets: {}
# Additional keys for the redpanda section of redpanda.yaml. A change restarts the brokers.
nodeProperties: {}

tls:
  # A Secret with tls.crt, tls.key and ca.crt. If empty, the chart generates one.
  secretName: ""
auth:
  # A Secret with the keys password (of the superuser admin) and join-secret. If empty, the chart generates one.
  secretName: ""

racks:
  # Use a label of each broker's node as its rack. Needs a ClusterRole that reads nodes.
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

external:
  # External clients connect to RELEASE-N.DOMAIN, which must resolve to that pod's node or load balancer. Empty disables external access.
  domain: ""
  # NodePort, or LoadBalancer for one Service per broker.
  type: NodePort
  nodePort: 31092
  labels: {}
  annotations: {}
  tls:
    # A Secret with tls.crt and tls.key for *.DOMAIN. If empty, the internal certificate is used.
    secretName: ""
  # The remaining keys are for LoadBalancer.
  port: 9094
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalDns:
    # Annotate each Service with its broker's name for ExternalDNS.
    enabled: false

metrics:
  # Needs the Prometheus Operator. Scrapes as the User RELEASE-metrics, which may only describe the cluster.
  podMonitor: false
  # Labels by which Prometheus selects the PodMonitor.
  labels: {}

console:
  enabled: false
  readOnly: false
  resources:
    requests: {cpu: 50m, memory: 192Mi}
    limits: {memory: 1Gi}
  service:
    labels: {}
    annotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []

operator:
  # Risks of the pre-restart probe that do not delay a restart.
  acceptedRisks: [rf1_offline]
  # Delete the credentials and ACLs of a deleted User, whatever its deletionPolicy.
  revokeDeletedUsers: false
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  serviceAccount:
    annotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  podLabels: {}
  podAnnotations: {}
  extraEnv: []
  extraEnvFrom: []
  extraVolumes: []
  extraVolumeMounts: []
