{{- $url := printf "%s://%s:2379" (include "swiftwater.clientTLS" . | fromYaml).scheme (include "swiftwater.serviceHost" .) -}}
{{- $hook := merge (dict "helm.sh/hook" "test") ((.Values.preUpgradeJob).podAnnotations | default dict) -}}
# Signs in through the service, and makes a read that needs a quorum.
apiVersion: v1
kind: Pod
{{ include "swiftwater.metadata" (dict "top" . "suffix" "-test" "annotations" $hook "labels" (include "swiftwater.commandLabels" . | fromJson)) }}
spec:
  {{- include "swiftwater.commandPod" (dict "top" . "endpoints" $url "args" (list "--timeout" "30s" "keys" "--count")) | nindent 2 }}
