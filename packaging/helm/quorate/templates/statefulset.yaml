{{- define "quorate.statefulSet" -}}
{{- $name := include "quorate.setName" . -}}
{{- $pod := include "quorate.serverPod" . -}}
{{- $checksum := dict "quorate/pod-checksum" (fromYaml $pod | toJson | sha256sum | trunc 16) -}}
{{- if not .isObserver }}{{ include "quorate.checkUpdate" (list . $checksum) }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "quorate.metadata" (list . $name (include "quorate.labels" . | fromYaml) $checksum) }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{ include "quorate.labels" . }}
  serviceName: {{ $name }}-servers
  # The ids of voters begin at 1, those of observers at 101.
  ordinals: {start: {{ if .isObserver }}101{{ else }}1{{ end }}}
  # A new ensemble waits for all of its servers, so the first pod would never become ready alone.
  podManagementPolicy: Parallel
  # Nothing in the template depends on `replicas`, so scaling restarts no server.
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      {{- include "quorate.claim" .Values.storage | nindent 6 }}
{{- end -}}
{{ include "quorate.forEachSet" (list . "quorate.statefulSet") }}
