{{- $name := include "swiftwater.fullname" . -}}
{{- $selector := dict "matchLabels" (include "swiftwater.selector" . | fromYaml) -}}
{{- $secrets := include "swiftwater.secrets" . | fromYaml -}}
{{- $settings := include "swiftwater.settings" . | fromYaml -}}
{{- $ownURL := $settings.ETCD_ADVERTISE_CLIENT_URLS -}}
{{- range .Values.extraEnvVars }}{{ $_ := unset $settings .name }}{{ end -}}
{{- $scrape := .Values.metrics.enabled | ternary (dict "prometheus.io/scrape" "true" "prometheus.io/port" "2381") dict -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "swiftwater.metadata" (dict "top" .) }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-headless
  selector: {{ toJson $selector }}
  # No member becomes ready alone. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # With this, a deleted pod returns with the new settings even while an update is stuck.
    rollingUpdate: {partition: 0}
  template:
    metadata:
      labels: {{ merge (dict) $selector.matchLabels (.Values.podLabels | default dict) (.Values.commonLabels | default dict) | toJson }}
      {{- with merge (dict) (.Values.podAnnotations | default dict) $scrape }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "swiftwater.pod" . | nindent 6 }}
      serviceAccountName: {{ include "swiftwater.serviceAccount" . }}
      terminationGracePeriodSeconds: 15
      {{- $sameNode := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
      {{- if .Values.affinity }}
      affinity: {{- tpl (toYaml .Values.affinity) . | nindent 8 }}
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
        {{- tpl (toYaml .) $ | nindent 8 }}
        {{- else }}
        - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: {{ toJson $selector }}}
        {{- end }}
      {{- with .Values.initContainers }}
      initContainers: {{- tpl (toYaml .) $ | nindent 8 }}
      {{- end }}
      containers:
        - name: swiftwater
          {{- include "swiftwater.container" . | nindent 10 }}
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
            {{- range $variable, $value := $settings }}
            - {name: {{ $variable }}, value: {{ quote $value }}}
            {{- end }}
            {{- include "swiftwater.commandEnvironment" (dict "top" . "endpoints" $ownURL) | nindent 12 }}
            {{- with .Values.extraEnvVars }}
            {{- tpl (toYaml .) $ | nindent 12 }}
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
            {{- tpl (toYaml .) $ | nindent 12 }}
            {{- end }}
        {{- with .Values.sidecars }}
        {{- tpl (toYaml .) $ | nindent 8 }}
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
        {{- tpl (toYaml .) $ | nindent 8 }}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- range $field := list "annotations" "labels" }}
        {{- with get $.Values.persistence $field }}
        {{ $field }}: {{ toJson . }}
        {{- end }}
        {{- end }}
      spec:
        accessModes: {{ toJson .Values.persistence.accessModes }}
        resources:
          requests: {storage: {{ quote .Values.persistence.size }}}
        {{- with .Values.persistence.selector }}
        selector: {{ toJson . }}
        {{- end }}
        {{- with coalesce (.Values.global).storageClass .Values.persistence.storageClass (.Values.global).defaultStorageClass }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
  {{- end }}
