{{- /* Kept on uninstall, so that clients still trust a reinstalled cluster. */}}
{{- if not .Values.tls.secretName }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "rpk.tlsSecret" .)).data | default dict }}
{{- $names := list "localhost" }}
{{- $namespace := .Release.Namespace }}
{{- range list "" (printf ".%s" $namespace) (printf ".%s.svc" $namespace) (printf ".%s.svc.%s" $namespace .Values.clusterDomain) }}
{{- $names = concat $names (list (print $.Release.Name .) (print $.Release.Name "-console" .)) }}
{{- if . }}
{{- $names = append $names (print "*." $.Release.Name .) }}
{{- end }}
{{- end }}
{{- with .Values.external.domain }}
{{- $names = append $names (printf "*.%s" .) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" (include "rpk.tlsSecret" .) "component" "broker" "annotations" (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
{{- if eq (get $old "names") (join "," $names | b64enc) }}
data: {{ toJson $old }}
{{- else }}
{{- $ca := dict }}
{{- if hasKey $old "ca.key" }}
{{- $ca = buildCustomCert (get $old "ca.crt") (get $old "ca.key") }}
{{- else }}
{{- $ca = genCAWithKey (printf "%s CA" .Release.Name) 3650 (genPrivateKey "ecdsa") }}
{{- end }}
{{- $certificate := genSignedCertWithKey .Release.Name nil $names 1825 $ca (genPrivateKey "ecdsa") }}
data:
  names: {{ join "," $names | b64enc }}
  ca.crt: {{ b64enc $ca.Cert }}
  ca.key: {{ b64enc $ca.Key }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
{{- end }}
{{- end }}
