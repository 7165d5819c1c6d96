{{/* The spec of a member's pod. */}}
{{- define "swiftwater.memberPod" -}}
{{- $name := include "swiftwater.fullname" . -}}
{{- $selector := dict "matchLabels" (include "swiftwater.selector" . | fromYaml) -}}
{{- $secrets := include "swiftwater.secrets" . | fromYaml -}}
{{- $settings := include "swiftwater.settings" . | fromYaml -}}
{{- $ownURL := $settings.ETCD_ADVERTISE_CLIENT_URLS -}}
{{- range .Values.extraEnvVars }}{{ $_ := unset $settings .name }}{{ end -}}
{{ include "swiftwater.pod" . }}
serviceAccountName: {{ include "swiftwater.serviceAccount" . }}
terminationGracePeriodSeconds: 15
{{- $sameNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
{{- if .Values.affinity }}
affinity: {{- tpl (toYaml .Values.affinity) . | nindent 2 }}
{{- else if eq .Values.podAntiAffinityPreset "hard" }}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $sameNode }}]
{{- else if .Values.podAntiAffinityPreset }}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $sameNode }}}]
{{- end }}
topologySpreadConstraints:
  {{- with .Values.topologySpreadConstraints }}
  {{- tpl (toYaml .) $ | nindent 2 }}
  {{- else }}
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: {{ toJson $selector }}}
  {{- end }}
{{- with .Values.initContainers }}
initContainers: {{- tpl (toYaml .) $ | nindent 2 }}
{{- end }}
containers:
  - name: swiftwater
    {{- include "swiftwater.container" . | nindent 4 }}
    command: [/usr/bin/swiftwaterd, etcd]
    ports:
      - {name: client, containerPort: 2379}
      - {name: peer, containerPort: 2380}
      - {name: metrics, containerPort: 2381}
    env:
      - name: MY_POD_NAME
        valueFrom: {fieldRef: {fieldPath: metadata.name}}
      - name: ETCD_INITIAL_CLUSTER
        valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: members}}
      - name: SWIFTWATER_RECOVERY_CHOICE
        valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: recoveryChoice}}
      {{- range $variable, $value := $settings }}
      - {name: {{ $variable }}, value: {{ quote $value }}}
      {{- end }}
      {{- include "swiftwater.commandEnvironment" (dict "top" . "endpoints" $ownURL) | nindent 6 }}
      {{- with .Values.extraEnvVars }}
      {{- tpl (toYaml .) $ | nindent 6 }}
      {{- end }}
    {{- with .Values.archive.credentialsSecret }}
    envFrom: [{secretRef: {name: {{ quote . }}}}]
    {{- end }}
    {{- range $probe, $path := dict "startupProbe" "/livez" "livenessProbe" "/livez" "readinessProbe" "/readyz" }}
    {{- if (get $.Values $probe).enabled }}
    {{ $probe }}: {{ set (omit (get $.Values $probe) "enabled") "httpGet" (dict "path" $path "port" "metrics") | toJson }}
    {{- end }}
    {{- end }}
    resources: {{ .Values.resources | default (dict "requests" (dict "cpu" "100m" "memory" "256Mi")) | toJson }}
    volumeMounts:
      - {name: data, mountPath: /bitnami/etcd}
      {{- range $folder, $_ := $secrets }}
      - {name: {{ $folder }}, mountPath: /etc/swiftwater/{{ $folder }}, readOnly: true}
      {{- end }}
      {{- if .Values.archive.existingClaim }}
      - {name: archive, mountPath: /archive}
      {{- end }}
      {{- with .Values.extraVolumeMounts }}
      {{- tpl (toYaml .) $ | nindent 6 }}
      {{- end }}
  {{- with .Values.sidecars }}
  {{- tpl (toYaml .) $ | nindent 2 }}
  {{- end }}
volumes:
  {{- range $folder, $secret := $secrets }}
  - {name: {{ $folder }}, secret: {{ toJson $secret }}}
  {{- end }}
  {{- with .Values.archive.existingClaim }}
  - {name: archive, persistentVolumeClaim: {claimName: {{ quote . }}}}
  {{- end }}
  {{- if not .Values.persistence.enabled }}
  - {name: data, emptyDir: {}}
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- tpl (toYaml .) $ | nindent 2 }}
  {{- end }}
{{- end -}}
