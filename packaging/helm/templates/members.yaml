{{- $members := list -}}
{{- range until (int .Values.replicaCount) -}}
{{- $pod := printf "%s-%d" (include "swiftwater.fullname" $) . -}}
{{- $members = printf "%s=%s://%s.%s:2380" $pod (include "swiftwater.peerScheme" $) $pod (include "swiftwater.podDomain" $) | append $members -}}
{{- end -}}
# These are not in the pod template, so neither scaling nor a recovery choice restarts a pod.
apiVersion: v1
kind: ConfigMap
{{ include "swiftwater.metadata" (dict "top" . "suffix" "-members") }}
data:
  members: {{ join "," $members | quote }}
  recoveryChoice: {{ .Values.recoveryChoice | default "" | quote }}
