{{- define "swiftwater.name" -}}
{{- .Values.nameOverride | default .Chart.Name | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{- define "swiftwater.fullname" -}}
{{- $name := include "swiftwater.name" . -}}
{{- $joined := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{- .Values.fullnameOverride | default $joined | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* APISIX's chart finds the root password's secret through this name from Bitnami's library, which gives the same result. */}}
{{- define "common.names.fullname" -}}
{{- include "swiftwater.fullname" . -}}
{{- end -}}

{{/* What follows a pod's name in its host name. */}}
{{- define "swiftwater.podDomain" -}}
{{- include "swiftwater.fullname" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{- define "swiftwater.serviceHost" -}}
{{- include "swiftwater.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{- define "swiftwater.selector" -}}
app.kubernetes.io/name: {{ include "swiftwater.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- with .Values.selectorComponent }}
app.kubernetes.io/component: {{ quote . }}
{{- end }}
{{- end -}}

{{/* Takes `top`, and optionally a `suffix` or `name`, `namespace`, `labels` and `annotations`. */}}
{{- define "swiftwater.metadata" -}}
{{- $labels := include "swiftwater.selector" .top | fromYaml -}}
{{- $_ := set $labels "app.kubernetes.io/managed-by" .top.Release.Service -}}
metadata:
  name: {{ .name | default (print (include "swiftwater.fullname" .top) (.suffix | default "")) | quote }}
  namespace: {{ .namespace | default .top.Release.Namespace | quote }}
  labels: {{ merge (dict) (.labels | default dict) $labels (.top.Values.commonLabels | default dict) | toJson }}
  {{- with merge (dict) (.annotations | default dict) (.top.Values.commonAnnotations | default dict) }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end -}}

{{- define "swiftwater.serviceAccount" -}}
{{- .Values.serviceAccount.name | default (.Values.serviceAccount.create | ternary (include "swiftwater.fullname" .) "default") -}}
{{- end -}}

{{/* Empty without authentication. */}}
{{- define "swiftwater.rootSecret" -}}
{{- if or .Values.auth.rbac.create .Values.auth.rbac.enabled -}}
{{- tpl (.Values.auth.rbac.existingSecret | default "") . | default (include "swiftwater.fullname" .) -}}
{{- end -}}
{{- end -}}

{{- define "swiftwater.rootKey" -}}
{{- and .Values.auth.rbac.existingSecret .Values.auth.rbac.existingSecretPasswordKey | default "etcd-root-password" -}}
{{- end -}}

{{/* The clients' scheme and TLS files, as YAML. */}}
{{- define "swiftwater.clientTLS" -}}
{{- $client := .Values.auth.client -}}
{{- $isIssued := not (empty ($client.certManager).issuerRef) -}}
scheme: {{ $client.secureTransport | ternary "https" "http" }}
{{- if $client.secureTransport }}
secret: {{ $isIssued | ternary (print (include "swiftwater.fullname" .) "-tls") (tpl ($client.existingSecret | default "") .) | quote }}
cert: /etc/swiftwater/client/{{ $isIssued | ternary "tls.crt" $client.certFilename }}
key: /etc/swiftwater/client/{{ $isIssued | ternary "tls.key" $client.certKeyFilename }}
ca: /etc/swiftwater/client/{{ $client.caFilename | default "ca.crt" }}
isMutual: {{ or $client.enableAuthentication (not (empty $client.caFilename)) }}
{{- end }}
{{- end -}}

{{- define "swiftwater.peerScheme" -}}
{{- .Values.auth.peer.secureTransport | ternary "https" "http" -}}
{{- end -}}
