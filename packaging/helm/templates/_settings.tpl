{{/* A member's environment variables, as a YAML map. */}}
{{- define "swiftwater.settings" -}}
{{- $tls := include "swiftwater.clientTLS" . | fromYaml -}}
{{- $host := print "$(MY_POD_NAME)." (include "swiftwater.podDomain" .) -}}
{{- $peer := .Values.auth.peer -}}
{{- $archive := .Values.archive -}}
ETCD_NAME: $(MY_POD_NAME)
ETCD_DATA_DIR: /bitnami/etcd/data
{{- /* The root is read-only, and an emptyDir would block `kubectl drain`. */}}
TMPDIR: /bitnami/etcd
ETCD_INITIAL_CLUSTER_STATE: auto
ETCD_INITIAL_CLUSTER_TOKEN: {{ .Values.initialClusterToken | default (include "swiftwater.serviceHost" .) | quote }}
ETCD_LISTEN_CLIENT_URLS: {{ $tls.scheme }}://0.0.0.0:2379
ETCD_ADVERTISE_CLIENT_URLS: {{ $tls.scheme }}://{{ $host }}:2379
ETCD_LISTEN_PEER_URLS: {{ include "swiftwater.peerScheme" . }}://0.0.0.0:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS: {{ include "swiftwater.peerScheme" . }}://{{ $host }}:2380
ETCD_LISTEN_METRICS_URLS: http://0.0.0.0:2381
{{- /* The native API and the dashboard check the host, so they need each name by which a Service or a pod resolves. */}}
{{- $service := include "swiftwater.fullname" . }}
{{- $namespace := print "." .Release.Namespace }}
{{- $names := list }}
{{- range $name := list $service (print $service "-headless") (print "$(MY_POD_NAME)." $service "-headless") }}
{{- range list "" $namespace (print $namespace ".svc") (print $namespace ".svc." $.Values.clusterDomain) }}
{{- $names = append $names (print $name .) }}
{{- end }}
{{- end }}
SWIFTWATER_HTTP_NAMES: {{ join "," $names | quote }}
ETCD_LOG_LEVEL: {{ .Values.logLevel }}
{{- with .Values.autoCompactionMode }}
ETCD_AUTO_COMPACTION_MODE: {{ . }}
{{- end }}
{{- with .Values.autoCompactionRetention }}
ETCD_AUTO_COMPACTION_RETENTION: {{ kindIs "string" . | ternary . (int64 .) | quote }}
{{- end }}
{{- if and (dig "enabled" true .Values.auth.token) (eq (dig "type" "jwt" .Values.auth.token) "jwt") }}
ETCD_AUTH_TOKEN: {{ print "jwt,ttl=" .Values.auth.token.ttl | quote }}
{{- end }}
{{- if include "swiftwater.rootSecret" . }}
SWIFTWATER_ROOT_PASSWORD_FILE: /etc/swiftwater/root/{{ include "swiftwater.rootKey" . }}
{{- end }}
{{- with .Values.auth.rbac.resetRootPassword }}
SWIFTWATER_RESET_ROOT_PASSWORD: {{ kindIs "string" . | ternary . (int64 .) | toString | replace "$" "$$" | quote }}
{{- end }}
{{- if $tls.secret }}
ETCD_CERT_FILE: {{ $tls.cert }}
ETCD_KEY_FILE: {{ $tls.key }}
{{- end }}
{{- if $tls.isMutual }}
ETCD_TRUSTED_CA_FILE: {{ $tls.ca }}
ETCD_CLIENT_CERT_AUTH: {{ quote .Values.auth.client.enableAuthentication }}
{{- end }}
{{- if $peer.existingSecret }}
ETCD_PEER_CERT_FILE: /etc/swiftwater/peer/{{ $peer.certFilename }}
ETCD_PEER_KEY_FILE: /etc/swiftwater/peer/{{ $peer.certKeyFilename }}
ETCD_PEER_TRUSTED_CA_FILE: /etc/swiftwater/peer/{{ $peer.caFilename | default "ca.crt" }}
ETCD_PEER_CLIENT_CERT_AUTH: "true"
{{- else if $peer.secureTransport }}
SWIFTWATER_PEER_SECRET_FILE: /etc/swiftwater/peer/token
{{- end }}
{{- if or $archive.url $archive.existingClaim }}
SWIFTWATER_ARCHIVE: {{ $archive.url | default "file:///archive" | quote }}
SWIFTWATER_ARCHIVE_RESTORE: {{ quote $archive.restore }}
SWIFTWATER_ARCHIVE_RETENTION: {{ quote $archive.retention }}
SWIFTWATER_ARCHIVE_INTERVAL: {{ quote $archive.interval }}
{{- end }}
{{- with $archive.proxy }}
SWIFTWATER_ARCHIVE_PROXY: {{ quote . }}
{{- end }}
{{- if $archive.proxySecret }}
SWIFTWATER_ARCHIVE_PROXY_PASSWORD_FILE: /etc/swiftwater/archive-proxy/password
{{- end }}
{{- if $archive.keySecret }}
SWIFTWATER_ARCHIVE_KEY_FILE: /etc/swiftwater/archive-key/archive.key
{{- end }}
{{- end -}}

{{/* The secrets that a member mounts, by their folder in /etc/swiftwater. With `items`, a pod waits until the entry exists. */}}
{{- define "swiftwater.secrets" -}}
{{- with include "swiftwater.rootSecret" . }}
{{- $key := include "swiftwater.rootKey" $ | quote }}
root: {secretName: {{ quote . }}, items: [{key: {{ $key }}, path: {{ $key }}}]}
{{- end }}
{{- with (include "swiftwater.clientTLS" . | fromYaml).secret }}
client: {secretName: {{ quote . }}}
{{- end }}
{{- if .Values.auth.peer.existingSecret }}
peer: {secretName: {{ tpl .Values.auth.peer.existingSecret . | quote }}}
{{- else if .Values.auth.peer.secureTransport }}
peer: {secretName: {{ include "swiftwater.fullname" . }}-peers, items: [{key: token, path: token}]}
{{- end }}
{{- with .Values.archive.proxySecret }}
archive-proxy: {secretName: {{ quote . }}, items: [{key: password, path: password}]}
{{- end }}
{{- with .Values.archive.keySecret }}
archive-key: {secretName: {{ quote . }}, items: [{key: archive.key, path: archive.key}]}
{{- end }}
{{- end -}}
