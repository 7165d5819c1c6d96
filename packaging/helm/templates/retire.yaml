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
{{- /* An installation and a recovery choice may be the repair of a cluster without a leader, so that must not fail them. */ -}}
{{- $lenient := list "--only-with-leader" "--only-these-addresses" -}}
{{- $before := list -}}
{{- /* Pods of a stopped cluster start only now. If the member list shrinks, the upgrade must not succeed without having checked them. */ -}}
{{- $after := list "--timeout=30s" -}}
{{- $listed := lookup "v1" "ConfigMap" .Release.Namespace (print (include "swiftwater.fullname" .) "-members") | dig "data" "members" "" -}}
{{- if gt (len (splitList "," $listed)) (int .Values.replicaCount) }}{{ $after = append $after "--require-list" }}{{ end -}}
{{- if .Values.recoveryChoice -}}
{{- $before = append $lenient "--timeout=10s" -}}
{{- $after = $before -}}
{{- end -}}
{{- $jobs := list
  (dict "suffix" "-retire" "when" "pre-upgrade,pre-rollback" "flags" $before)
  (dict "suffix" "-recheck" "when" "post-upgrade,post-rollback" "flags" $after)
  (dict "suffix" "-shrink" "when" "post-install" "flags" (append $lenient "--timeout=30s")) -}}
{{- range $jobs }}
{{- $hook := dict "helm.sh/hook" .when "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $args := concat (list "retire") .flags $leaving }}
---
# Removes the members beyond replicaCount: before it falls, afterwards for a pod that joined in between, and when kept claims are reused.
apiVersion: batch/v1
kind: Job
{{ include "swiftwater.metadata" (dict "top" $ "suffix" .suffix "annotations" $hook) }}
spec:
  backoffLimit: 2
  template:
    metadata:
      labels: {{ include "swiftwater.commandLabels" $ }}
      annotations: {{ toJson (($.Values.preUpgradeJob).podAnnotations | default dict) }}
    spec:
      {{- include "swiftwater.commandPod" (dict "top" $ "endpoints" (join "," $staying) "args" $args) | nindent 6 }}
{{- end }}
{{- end }}
