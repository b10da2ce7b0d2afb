{{- $name := include "quorate.name" . -}}
{{- $pod := include "quorate.serverPod" . -}}
{{- $checksum := dict "quorate/pod-checksum" (fromYaml $pod | toJson | sha256sum | trunc 16) -}}
{{- include "quorate.checkUpdate" (list . $checksum) -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "quorate.metadata" (list . $name (include "quorate.labels" . | fromYaml) $checksum) }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{ include "quorate.labels" . }}
  serviceName: {{ $name }}-servers
  # The ids of servers begin at 1.
  ordinals: {start: 1}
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
