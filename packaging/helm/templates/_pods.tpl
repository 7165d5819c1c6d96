{{/* A security context from the values. OpenShift assigns users and groups itself, and admits no others. */}}
{{- define "swiftwater.givenContext" -}}
{{- $top := first . -}}
{{- $given := (last .).enabled | ternary (omit (last .) "enabled") dict -}}
{{- $adapt := ((($top.Values.global).compatibility).openshift).adaptSecurityContext | default "auto" | toString -}}
{{- if not (has $adapt (list "auto" "force" "disabled")) -}}
{{- fail "global.compatibility.openshift.adaptSecurityContext must be auto, force or disabled" -}}
{{- else if or (eq $adapt "force") (and (eq $adapt "auto") ($top.Capabilities.APIVersions.Has "security.openshift.io/v1")) -}}
{{- $given = omit $given "runAsUser" "runAsGroup" "fsGroup" -}}
{{- if not $given.seLinuxOptions }}{{ $given = omit $given "seLinuxOptions" }}{{ end -}}
{{- end -}}
{{- toJson $given -}}
{{- end -}}

{{/* What members, hooks and tests have in common. */}}
{{- define "swiftwater.pod" -}}
{{- $given := include "swiftwater.givenContext" (list . .Values.podSecurityContext) | fromJson -}}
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
{{- $given := include "swiftwater.givenContext" (list . .Values.containerSecurityContext) | fromJson -}}
{{- $restricted := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: {{ print $path (empty $image.digest | ternary ":" "@") ($image.digest | default $image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ mergeOverwrite $restricted $given | toJson }}
{{- end -}}

{{/* Lets the command line sign in as root. Takes `top` and `endpoints`. A pod that was copied to another namespace calls only that one. */}}
{{- define "swiftwater.commandEnvironment" -}}
{{- $tls := include "swiftwater.clientTLS" .top | fromYaml -}}
{{- $rendered := print "." .top.Release.Namespace ".svc." -}}
{{- $own := ".$(OWN_NAMESPACE).svc." -}}
- name: OWN_NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- {name: SWIFTWATER_MEMBER_DOMAIN, value: {{ include "swiftwater.podDomain" .top | replace $rendered $own | quote }}}
- {name: SWIFTWATER_ENDPOINTS, value: {{ replace $rendered $own .endpoints | quote }}}
- {name: ETCDCTL_ENDPOINTS, value: {{ replace $rendered $own .endpoints | quote }}}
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
      {{- /* Before an upgrade or a rollback, this is still the old list. */}}
      - name: SWIFTWATER_LISTED_MEMBERS
        valueFrom:
          configMapKeyRef: {name: {{ print (include "swiftwater.fullname" .top) "-members" | quote }}, key: members, optional: true}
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
