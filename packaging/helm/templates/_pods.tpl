{{/* What members, hooks and tests have in common. */}}
{{- define "swiftwater.pod" -}}
{{- $given := .Values.podSecurityContext.enabled | ternary (omit .Values.podSecurityContext "enabled") dict -}}
automountServiceAccountToken: false
{{- /* The links would be variables named ETCD_… or SWIFTWATER_…, like the member's settings. */}}
enableServiceLinks: false
securityContext: {{ mergeOverwrite (dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault")) $given | toJson }}
{{- with concat ((.Values.global).imagePullSecrets | default list) (.Values.image.pullSecrets | default list) }}
imagePullSecrets:
  {{- range . }}
  - {{ kindIs "map" . | ternary . (dict "name" .) | toJson }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "swiftwater.container" -}}
{{- $image := .Values.image -}}
{{- $path := list ((.Values.global).imageRegistry | default $image.registry) $image.repository | compact | join "/" -}}
{{- $given := .Values.containerSecurityContext.enabled | ternary (omit .Values.containerSecurityContext "enabled") dict -}}
{{- $restricted := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: {{ print $path (empty $image.digest | ternary ":" "@") ($image.digest | default $image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ mergeOverwrite $restricted $given | toJson }}
{{- end -}}

{{/* Lets the command line sign in as root. Takes `top` and `endpoints`. */}}
{{- define "swiftwater.commandEnvironment" -}}
{{- $tls := include "swiftwater.clientTLS" .top | fromYaml -}}
- {name: SWIFTWATER_ENDPOINTS, value: {{ quote .endpoints }}}
- {name: ETCDCTL_ENDPOINTS, value: {{ quote .endpoints }}}
{{- if $tls.secret }}
- {name: ETCDCTL_CACERT, value: {{ quote $tls.ca }}}
{{- end }}
{{- if $tls.isMutual }}
- {name: ETCDCTL_CERT, value: {{ quote $tls.cert }}}
- {name: ETCDCTL_KEY, value: {{ quote $tls.key }}}
{{- end }}
{{- with include "swiftwater.rootSecret" .top }}
- {name: ETCDCTL_USER, value: root}
- name: ETCDCTL_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: {{ include "swiftwater.rootKey" $.top | quote }}, optional: true}
{{- end }}
{{- end -}}

{{/* These keep a pod out of the members' selector, and let it through the network policy. */}}
{{- define "swiftwater.commandLabels" -}}
{{- $name := include "swiftwater.fullname" . -}}
{{- merge (dict "app.kubernetes.io/name" "swiftwater-command" (print $name "-client") "true") ((.Values.preUpgradeJob).podLabels | default dict) (.Values.commonLabels | default dict) | toJson -}}
{{- end -}}

{{/* A pod that runs one command. Takes `top`, `endpoints` and `args`. Its secrets are optional: a hook runs before an upgrade creates them. */}}
{{- define "swiftwater.commandPod" -}}
{{ include "swiftwater.pod" .top }}
restartPolicy: Never
containers:
  - name: swiftwater
    {{- include "swiftwater.container" .top | nindent 4 }}
    command: [/usr/bin/swiftwater]
    args: {{ toJson .args }}
    env:
      {{- include "swiftwater.commandEnvironment" . | nindent 6 }}
    resources:
      requests: {cpu: 10m, memory: 32Mi}
      limits: {cpu: 500m, memory: 128Mi}
{{- with (include "swiftwater.clientTLS" .top | fromYaml).secret }}
    volumeMounts: [{name: client, mountPath: /etc/swiftwater/client, readOnly: true}]
volumes:
  - name: client
    secret: {secretName: {{ quote . }}, optional: true}
{{- end }}
{{- end -}}
