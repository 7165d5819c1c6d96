{{- $service := .Values.service -}}
apiVersion: v1
kind: Service
{{ include "swiftwater.metadata" (dict "top" . "annotations" $service.annotations) }}
spec:
  type: {{ $service.type }}
  {{- range $field := list "clusterIP" "loadBalancerSourceRanges" }}
  {{- with get $service $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {{- include "swiftwater.selector" . | nindent 4 }}
  ports:
    - name: client
      port: 2379
      targetPort: client
      {{- if and ($service.nodePorts).client (ne $service.type "ClusterIP") }}
      nodePort: {{ int $service.nodePorts.client }}
      {{- end }}
---
apiVersion: v1
kind: Service
{{ include "swiftwater.metadata" (dict "top" . "suffix" "-headless") }}
spec:
  clusterIP: None
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "swiftwater.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
