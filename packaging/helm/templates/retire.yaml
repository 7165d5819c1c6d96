{{- $scheme := (include "swiftwater.clientTLS" . | fromYaml).scheme -}}
{{- $staying := list -}}
{{- $leaving := list -}}
{{- range until 7 -}}
{{- $pod := printf "%s-%d" (include "swiftwater.fullname" $) . -}}
{{- $address := printf "%s.%s:2379" $pod (include "swiftwater.podDomain" $) -}}
{{- if lt . (int $.Values.replicaCount) -}}
{{- $staying = printf "%s://%s" $scheme $address | append $staying -}}
{{- else -}}
{{- $leaving = printf "%s=%s" $pod $address | append $leaving -}}
{{- end -}}
{{- end -}}
{{- if $leaving -}}
{{- $hook := dict "helm.sh/hook" "pre-upgrade,post-upgrade,pre-rollback,post-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
# Removes members before the replica count falls. It runs again afterwards, for a pod that restarted and joined in between.
apiVersion: batch/v1
kind: Job
{{ include "swiftwater.metadata" (dict "top" . "suffix" "-retire" "annotations" $hook) }}
spec:
  backoffLimit: 2
  template:
    metadata:
      labels: {{ include "swiftwater.commandLabels" . }}
      annotations: {{ toJson .Values.preUpgradeJob.podAnnotations }}
    spec:
      {{- include "swiftwater.commandPod" (dict "top" . "endpoints" (join "," $staying) "args" (prepend $leaving "retire")) | nindent 6 }}
{{- end }}
