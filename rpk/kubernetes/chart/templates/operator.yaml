{{- $name := printf "%s-operator" .Release.Name }}
{{- $labels := include "rpk.labels" (list . "operator") }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $name "component" "operator") | nindent 2 }}
spec:
  # Never run two operators: each could restart a broker at the same time.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      {{- include "rpk.labelsAndAnnotations" (dict "root" $ "component" "operator" "labels" .Values.operator.podLabels "annotations" .Values.operator.podAnnotations) | nindent 6 }}
    spec:
      {{- include "rpk.pod" (list . .Values.operator) | nindent 6 }}
      {{- with .Values.operator.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      serviceAccountName: {{ $name }}
      containers:
        - name: operator
          {{- include "rpk.container" (list . .Values.operator) | nindent 10 }}
          command: [rpk, cluster, operator, --release={{ .Release.Name }}, --namespace={{ .Release.Namespace }}]
          {{- if .Values.operator.revokeDeletedUsers }}
          args: [--revoke-deleted-users]
          {{- end }}
          env:
            {{- include "rpk.addresses" . | nindent 12 }}
            {{- include "rpk.superuser" . | nindent 12 }}
            # kopf's identity. Without it, kopf looks up the name of its UID, which has none.
            - name: POD_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "rpk.extra" .Values.operator.extraEnv | trim | nindent 12 }}
          {{- with .Values.operator.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          volumeMounts:
            - {name: tls, mountPath: /etc/tls}
            - {name: tmp, mountPath: /tmp}
            {{- include "rpk.extra" .Values.operator.extraVolumeMounts | trim | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "rpk.tlsVolume" (list . "ca.crt") | nindent 8 }}
        {{- include "rpk.extra" .Values.operator.extraVolumes | trim | nindent 8 }}
