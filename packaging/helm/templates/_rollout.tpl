{{/*
Refuses an upgrade that would stop a pod which the quorum needs. Takes the top and the new pods' checksum.

Kubernetes replaces the outdated pods from the last to the first. It waits for each one, but not for a pod that it has yet to reach.
*/}}
{{- define "swiftwater.checkRollout" -}}
{{- $top := first . -}}
{{- $checksum := last . -}}
{{- if and $top.Release.IsUpgrade (not $top.Values.allowQuorumLoss) -}}
{{- $name := include "swiftwater.fullname" $top -}}
{{- $count := min (lookup "apps/v1" "StatefulSet" $top.Release.Namespace $name | dig "spec" "replicas" 0) $top.Values.replicaCount -}}
{{- $down := list -}}
{{- $stopped := "" -}}
{{- range until (int $count) | reverse -}}
  {{- $podName := printf "%s-%d" $name . -}}
  {{- $pod := lookup "v1" "Pod" $top.Release.Namespace $podName -}}
  {{- $isReady := false -}}
  {{- range dig "status" "conditions" list $pod -}}
    {{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end -}}
  {{- end -}}
  {{- if not $isReady -}}
    {{- $down = append $down $podName -}}
  {{- else if and (not $down) (ne (dig "metadata" "annotations" "checksum/pod" "" $pod) $checksum) -}}
    {{- $stopped = $stopped | default $podName -}}
  {{- end -}}
{{- end -}}
{{- if and $down $stopped (eq (sub $count (len $down)) (add1 (div $count 2))) -}}
{{- fail (printf "this upgrade would restart %s and lose the quorum, since these pods are not ready: %s. Repair them first, or set allowQuorumLoss=true" $stopped (join ", " $down)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
