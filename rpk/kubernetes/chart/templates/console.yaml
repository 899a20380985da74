{{- if .Values.console.enabled }}
{{- $labels := include "rpk.labels" (list . "console") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-console
spec:
  selector: {{ $labels }}
  ports:
    - {name: https, port: 8443}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-console
spec:
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "rpk.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: console
          {{- include "rpk.container" . | nindent 10 }}
          command: [rpk, console, "--listen=0.0.0.0:8443", --cert=/etc/tls/tls.crt, --key=/etc/tls/tls.key]
          args: [{{ if .Values.console.readOnly }}--read-only{{ end }}]
          env:
            {{- include "rpk.addresses" . | nindent 12 }}
          readinessProbe:
            tcpSocket: {port: 8443}
          resources:
            requests: {cpu: 50m, memory: 192Mi}
          volumeMounts:
            - {name: tls, mountPath: /etc/tls}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- include "rpk.tlsVolume" (list . "ca.crt" "tls.crt" "tls.key") | nindent 8 }}
{{- end }}
