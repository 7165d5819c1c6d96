{{- $manager := .Values.auth.client.certManager | default dict -}}
{{- if $manager.issuerRef -}}
{{- $name := include "swiftwater.fullname" . -}}
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "swiftwater.metadata" (dict "top" .) }}
spec:
  secretName: {{ $name }}-tls
  issuerRef: {{ toJson $manager.issuerRef }}
  commonName: {{ $name }}
  # The chart's hook and test show this certificate as clients.
  usages: [digital signature, key encipherment, server auth, client auth]
  dnsNames:
    - {{ $name }}
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ include "swiftwater.serviceHost" . }}
    - "*.{{ include "swiftwater.podDomain" . }}"
    {{- range $manager.extraDnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}
