{{- /*
A hook that crds/admission.yaml rejects if the StatefulSet has other storage values. It stops a rollback or an Argo CD sync,
for which upgrade-checks.yaml sees no cluster, before any object changes.
*/}}
{{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" (printf "%s-storage-check" .Release.Name) "component" "storage-check" "annotations" $hook) | nindent 2 }}
data:
  statefulSet: {{ quote .Release.Name }}
  size: {{ quote .Values.storage.size }}
  className: {{ .Values.storage.className | default "" | quote }}
