{{- if and .Values.auth.peer.secureTransport (not .Values.auth.peer.existingSecret) -}}
{{- $account := dict "kubernetes.io/service-account.name" (print (include "swiftwater.fullname" .) "-peers") -}}
# This account has no rights and no pod. Its token is the members' shared secret: Kubernetes generates it once, however often the chart is
# rendered.
apiVersion: v1
kind: ServiceAccount
{{ include "swiftwater.metadata" (dict "top" . "suffix" "-peers") }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
{{ include "swiftwater.metadata" (dict "top" . "suffix" "-peers" "annotations" $account) }}
type: kubernetes.io/service-account-token
{{- end }}
