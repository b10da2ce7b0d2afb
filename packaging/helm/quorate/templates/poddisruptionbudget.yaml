{{- define "quorate.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "quorate.metadata" (list . (include "quorate.setName" .) nil nil) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "quorate.labels" . }}
{{- end -}}
{{ include "quorate.forEachSet" (list . "quorate.disruptionBudget") }}
