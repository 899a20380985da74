# Build it from the Containerfile, and push it to a registry that the nodes can reach.
image: localhost/rpk:latest
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The operator decommissions a broker before it removes its pod.
replicas: 3
resources:
  requests: {cpu: 500m, memory: 1Gi}
nodeSelector: {}
tolerations: []
# false allows several brokers on one node, which then fail together.
oneBrokerPerNode: true
clusterDomain: cluster.local

# Kubernetes does not allow these to change after the installation.
storage:
  size: 20Gi
  className: ""

# Read at the cluster's first start only. Later, use rpk cluster config set.
clusterProperties: {}
# Further keys of the section redpanda in redpanda.yaml. A change restarts the brokers.
nodeProperties: {}

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Empty: the chart generates one.
  secretName: ""
auth:
  # A Secret with password, for the superuser admin, and join-secret. Empty: the chart generates one.
  secretName: ""

racks:
  # Use a label of each broker's node as its rack. Needs a ClusterRole that reads nodes.
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

external:
  # Clients outside connect to RELEASE-N.DOMAIN, which must resolve to the node of that pod. Empty: no such access.
  domain: ""
  nodePort: 31092

metrics:
  # Needs the Prometheus Operator.
  podMonitor: false

console:
  enabled: false
  readOnly: false

operator:
  # Risks of the pre-restart probe that do not delay a restart.
  acceptedRisks: [rf1_offline]
