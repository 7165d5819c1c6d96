{{- if .Values.pdb.create -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "swiftwater.metadata" (dict "top" .) }}
spec:
  {{- if .Values.pdb.minAvailable }}
  minAvailable: {{ .Values.pdb.minAvailable }}
  {{- else }}
  maxUnavailable: {{ dig "maxUnavailable" 1 .Values.pdb | toString | default 1 }}
  {{- end }}
  selector:
    matchLabels: {{- include "swiftwater.selector" . | nindent 6 }}
{{- end }}
