{{/*
Refuses an update that would stop a ready server while another one is down. Takes the context, and the annotation with
the checksum of the new pod.

Kubernetes replaces pods from the highest number downwards, and does not look at those below. So pods that are down may
be the highest ones, as after an update with a wrong setting. `helm rollback` renders nothing, and always passes.
*/}}
{{- define "quorate.checkUpdate" -}}
{{- $root := first . }}
{{- $name := include "quorate.name" $root }}
{{- if and $root.Release.IsUpgrade (not $root.Values.updateWithPodsDown) }}
{{- $set := lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
{{- if and $set (ne (dig "metadata" "annotations" "quorate/pod-checksum" "" $set) (get (last .) "quorate/pod-checksum")) }}
{{- $down := list }}
{{- range until (min $set.spec.replicas $root.Values.replicas | int) }}
  {{- $podName := printf "%s-%d" $name (add1 .) }}
  {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $podName }}
  {{- $isReady := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = not $pod.metadata.deletionTimestamp }}{{ end }}
  {{- end }}
  {{- if not $isReady }}
    {{- $down = append $down $podName }}
  {{- else if $down }}
    {{- $advice := "Wait until all pods are ready, or set updateWithPodsDown=true if the update is the repair" }}
    {{- fail (printf "this update would stop %s while %s is not ready. %s" $podName (join " and " $down) $advice) }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
