apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "quorate.metadata" (list . (include "quorate.name" .) nil nil) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "quorate.labels" . }}
