{{- $name := printf "%s-operator" .Release.Name }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $name "component" "operator" "annotations" (.Values.operator.serviceAccount).annotations) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $name "component" "operator") | nindent 2 }}
rules:
  - {apiGroups: [rpk.internal], resources: [topics, users, schemas], verbs: [get, list, watch, patch]}
  - {apiGroups: [rpk.internal], resources: [topics/status, users/status, schemas/status], verbs: [patch]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ .Release.Name }}], verbs: [get, patch]}
  - {apiGroups: [""], resources: [pods], verbs: [list, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [delete]}
  - {apiGroups: [""], resources: [secrets], verbs: [get, create]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ .Release.Name }}-applied-password], verbs: [patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .Release.Name }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $name "component" "operator") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
