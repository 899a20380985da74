{{- $external := .Values.external }}
{{- if eq ($external.type | default "NodePort") "LoadBalancer" }}
{{- /* A broker that is being decommissioned still leads partitions, so its Service stays until the next upgrade. */}}
{{- $running := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name) }}
{{- range until (int (max .Values.replicas $running)) }}
{{- $pod := printf "%s-%d" $.Release.Name . }}
{{- $annotations := $external.annotations | default dict | deepCopy }}
{{- if ($external.externalDns).enabled }}
{{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod $external.domain) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" (printf "%s-external" $pod) "component" "broker" "labels" $external.labels "annotations" $annotations) | nindent 2 }}
spec:
  type: LoadBalancer
  {{- with $external.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  # Keeps the client's address, which ACLs and connection limits use.
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  selector: {{ set (include "rpk.labels" (list $ "broker") | fromJson) "statefulset.kubernetes.io/pod-name" $pod | toJson }}
  ports:
    - {name: kafka, port: {{ $external.port | default 9094 | int }}, targetPort: 9094}
{{- end }}
{{- end }}
