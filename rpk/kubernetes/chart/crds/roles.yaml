# Extends the built-in roles, so that a namespace's administrator can install a release and manage its resources.
# The role edit is left out: whoever can create these resources can grant any access to the cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: rpk.internal:admin
  labels: {rbac.authorization.k8s.io/aggregate-to-admin: "true"}
rules:
  - apiGroups: [rpk.internal]
    resources: [topics, users, schemas, topics/status, users/status, schemas/status]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
