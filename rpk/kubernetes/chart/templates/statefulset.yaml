{{- $labels := include "rpk.labels" (list . "broker") }}
{{- $domain := include "rpk.domain" . }}
{{- $secretProperties := (include "rpk.properties" . | fromJson).secrets }}
{{- $externalSecret := (.Values.external.tls).secretName }}
{{- $externalPort := .Values.external.nodePort }}
{{- if eq (.Values.external.type | default "NodePort") "LoadBalancer" }}
{{- $externalPort = .Values.external.port | default 9094 }}
{{- end }}
{{- /* The operator sets spec.replicas, so that no deployment tool removes a broker that still holds data. */}}
{{- $annotations := dict
  "rpk.internal/replicas" (.Values.replicas | int | toString)
  "rpk.internal/domain" $domain
  "rpk.internal/auth-secret" (include "rpk.authSecret" .)
  "rpk.internal/accepted-risks" (join "," .Values.operator.acceptedRisks) }}
{{- $podAnnotations := mergeOverwrite (dict) (.Values.podAnnotations | default dict) (dict
  "rpk.internal/config" (include "rpk.redpandaYaml" . | sha256sum)
  "kubectl.kubernetes.io/default-container" "broker") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "rpk.metadata" (dict "root" $ "name" $.Release.Name "component" "broker" "annotations" $annotations) | nindent 2 }}
spec:
  serviceName: {{ .Release.Name }}
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      {{- include "rpk.labelsAndAnnotations" (dict "root" $ "component" "broker" "labels" .Values.podLabels "annotations" $podAnnotations) | nindent 6 }}
    spec:
      {{- include "rpk.pod" (list . .Values) | nindent 6 }}
      serviceAccountName: {{ .Release.Name }}
      terminationGracePeriodSeconds: 90
      affinity: {{ include "rpk.brokerAffinity" . }}
      topologySpreadConstraints:
        - topologyKey: {{ .Values.racks.nodeLabel }}
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.racks.enabled }}
          labelSelector:
            matchLabels: {{ $labels }}
      {{- if .Values.racks.enabled }}
      # The broker's resources cost nothing here: a pod reserves the larger of the two containers, not their sum.
      initContainers:
        - name: rack
          {{- include "rpk.container" (list . .Values) | nindent 10 }}
          command: [python, -m, rpk.kubernetes.rack, $(NODE), {{ quote .Values.racks.nodeLabel }}, /etc/redpanda/rack]
          env:
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          volumeMounts:
            - {name: etc, mountPath: /etc/redpanda}
            - {name: api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}
      {{- end }}
      containers:
        - name: broker
          {{- include "rpk.container" (list . .Values) | nindent 10 }}
          # rpk saves its flags to redpanda.yaml, so it needs a writable copy.
          command:
            - sh
            - -ec
            - |
              cat /etc/config/redpanda.yaml > /etc/redpanda/redpanda.yaml
              cat /etc/config/bootstrap.yaml > /etc/redpanda/.bootstrap.yaml
              {{- if $secretProperties }}
              python -c 'import json, pathlib
              target = pathlib.Path("/etc/redpanda/.bootstrap.yaml")
              secrets = {file.name: file.read_bytes().decode().removesuffix("\n") for file in pathlib.Path("/etc/secret-properties").glob("[!.]*")}
              target.write_bytes(json.dumps(json.loads(target.read_bytes()) | secrets, ensure_ascii=False).encode())'
              {{- end }}
              if [ -s /etc/redpanda/rack ]; then set -- "$@" --set "redpanda.rack=$$(cat /etc/redpanda/rack)"; fi
              exec rpk redpanda start --config /etc/redpanda/redpanda.yaml --no-check "$@"
            - broker
          args:
            - --seeds={{ include "rpk.seeds" (list . 33145) }}
            - --rpc-addr=0.0.0.0:33145
            - --advertise-rpc-addr=$(POD).{{ $domain }}:33145
            - --kafka-addr=internal://0.0.0.0:9092{{ if .Values.external.domain }},external://0.0.0.0:9094{{ end }}
            - --advertise-kafka-addr=internal://$(POD).{{ $domain }}:9092
              {{- with .Values.external.domain }},external://$(POD).{{ . }}:{{ int $externalPort }}{{ end }}
          env:
            {{- include "rpk.addresses" . | nindent 12 }}
            {{- include "rpk.superuser" . | nindent 12 }}
            - {name: RP_BOOTSTRAP_USER, value: "admin:$(RPK_PASS)"}
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "rpk.extra" .Values.extraEnv | trim | nindent 12 }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: admin, containerPort: 9644}
            - {name: registry, containerPort: 8081}
            - {name: rpc, containerPort: 33145}
          # Checks only this broker. There is no liveness probe, because it would kill a broker during a long recovery.
          readinessProbe:
            httpGet: {path: "/v1/status/ready?strict=true", port: admin, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/redpanda}
            - {name: etc, mountPath: /etc/redpanda}
            - {name: config, mountPath: /etc/config}
            - {name: tls, mountPath: /etc/tls}
            - {name: auth, mountPath: /etc/auth}
            - {name: tmp, mountPath: /tmp}
            {{- if $externalSecret }}
            - {name: tls-external, mountPath: /etc/tls-external}
            {{- end }}
            {{- if $secretProperties }}
            - {name: secret-properties, mountPath: /etc/secret-properties}
            {{- end }}
            {{- include "rpk.extra" .Values.extraVolumeMounts | trim | nindent 12 }}
      volumes:
        - {name: etc, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: {{ .Release.Name }}}}
        - name: auth
          secret:
            secretName: {{ include "rpk.authSecret" . }}
            defaultMode: 0440
            items: [{key: join-secret, path: join-secret}]
        {{- include "rpk.tlsVolume" (list . "ca.crt" "tls.crt" "tls.key") | nindent 8 }}
        {{- if .Values.racks.enabled }}
        - name: api-access
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
        {{- end }}
        {{- with $externalSecret }}
        - name: tls-external
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
        {{- end }}
        {{- with $secretProperties }}
        - name: secret-properties
          projected:
            defaultMode: 0440
            sources:
              {{- range $property, $source := . }}
              - secret:
                  name: {{ quote $source.name }}
                  items: [{key: {{ quote $source.key }}, path: {{ quote $property }}}]
              {{- end }}
        {{- end }}
        {{- include "rpk.extra" .Values.extraVolumes | trim | nindent 8 }}
  # Immutable, so commonLabels and commonAnnotations do not apply.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
