{{- if .Values.console.enabled }}
{{- $name := printf "%s-console" .Release.Name }}
{{- $labels := include "rpk.labels" (list . "console") }}
apiVersion: v1
kind: Service
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $name "component" "console" "labels" (.Values.console.service).labels "annotations" (.Values.console.service).annotations) | nindent 2 }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: https, port: 8443}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $name "component" "console") | nindent 2 }}
spec:
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      {{- include "rpk.labelsAndAnnotations" (dict "root" $ "component" "console" "labels" .Values.console.podLabels "annotations" .Values.console.podAnnotations) | nindent 6 }}
    spec:
      {{- include "rpk.pod" (list . .Values.console) | nindent 6 }}
      {{- with .Values.console.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      automountServiceAccountToken: false
      containers:
        - name: console
          {{- include "rpk.container" (list . .Values.console) | nindent 10 }}
          command: [rpk, console, "--listen=0.0.0.0:8443", --cert=/etc/tls/tls.crt, --key=/etc/tls/tls.key]
          args: [{{ if .Values.console.readOnly }}--read-only{{ end }}]
          env:
            {{- include "rpk.addresses" . | nindent 12 }}
            {{- include "rpk.extra" .Values.console.extraEnv | trim | nindent 12 }}
          {{- with .Values.console.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          readinessProbe:
            tcpSocket: {port: 8443}
          volumeMounts:
            - {name: tls, mountPath: /etc/tls}
            - {name: tmp, mountPath: /tmp}
            {{- include "rpk.extra" .Values.console.extraVolumeMounts | trim | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "rpk.tlsVolume" (list . "ca.crt" "tls.crt" "tls.key") | nindent 8 }}
        {{- include "rpk.extra" .Values.console.extraVolumes | trim | nindent 8 }}
{{- end }}
