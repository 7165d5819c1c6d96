{{- if and (include "swiftwater.rootSecret" .) (not .Values.auth.rbac.existingSecret) -}}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (include "swiftwater.fullname" .) | dig "data" "etcd-root-password" "" -}}
apiVersion: v1
kind: Secret
{{- /* The claims outlive the release, and the password with them. */}}
{{ include "swiftwater.metadata" (dict "top" . "annotations" (dict "helm.sh/resource-policy" "keep")) }}
type: Opaque
# The cluster keeps its first password. A tool that renders another one gets an error, and the one in force is not lost.
immutable: true
data:
  etcd-root-password: {{ .Values.auth.rbac.rootPassword | default "" | b64enc | default $stored | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
