{{- if .Values.networkPolicy.enabled -}}
{{- $members := dict "matchLabels" (include "swiftwater.selector" . | fromYaml) | toJson -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "swiftwater.metadata" (dict "top" .) }}
spec:
  podSelector: {{ $members }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 2379}, {port: 2380}]
      from: [{podSelector: {{ $members }}}]
    - ports: [{port: 2379}]
      {{- if not .Values.networkPolicy.allowExternal }}
      from:
        - podSelector:
            matchLabels:
              {{ include "swiftwater.fullname" . }}-client: "true"
      {{- end }}
    {{- if or .Values.networkPolicy.allowExternal .Values.metrics.enabled .Values.metrics.podMonitor.enabled }}
    - ports: [{port: 2381}]
    {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- tpl (toYaml .) $ | nindent 4 }}
    {{- end }}
{{- end }}
