{{- $job := printf "swiftwater/%s/%s" .Release.Namespace (include "swiftwater.fullname" .) -}}
{{- with .Values.metrics.podMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "swiftwater.metadata" (dict "top" $ "namespace" .namespace "labels" .additionalLabels) }}
spec:
  namespaceSelector: {matchNames: [{{ quote $.Release.Namespace }}]}
  selector:
    matchLabels: {{- include "swiftwater.selector" $ | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ quote .interval }}
      {{- with .scrapeTimeout }}
      scrapeTimeout: {{ quote . }}
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        {{- range .relabelings }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
{{- end }}
{{- with .Values.metrics.prometheusRule }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "swiftwater.metadata" (dict "top" $ "namespace" .namespace "labels" .additionalLabels) }}
spec:
  groups:
    - name: swiftwater
      rules:
        {{- /* Limited to this release, so that two releases do not raise each alert twice. */}}
        {{- range (first ($.Files.Get "files/alerts.yml" | fromYaml).groups).rules }}
        {{- list (set . "expr" (printf "(%s) and on (job) up{job=%q}" .expr $job)) | toYaml | nindent 8 }}
        {{- end }}
        {{- with .rules }}
        {{- tpl (toYaml .) $ | nindent 8 }}
        {{- end }}
{{- end }}
{{- end }}
