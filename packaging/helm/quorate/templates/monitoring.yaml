{{- if .Values.monitoring.enabled -}}
{{- /* The alerts recognize the job of Prometheus by the word "quorate". */ -}}
{{- $name := include "quorate.name" . -}}
{{- $name = contains "quorate" $name | ternary $name (printf "%s-quorate" $name) -}}
# The job of Prometheus is NAMESPACE/NAME. Pods are scraped also while they are not ready.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "quorate.metadata" (list . $name .Values.monitoring.labels nil) }}
spec:
  selector:
    {{ include "quorate.allServers" . }}
  podMetricsEndpoints:
  - port: health
    interval: 15s
    # The address of a pod changes with each restart, its name does not.
    relabelings:
    - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "quorate.metadata" (list . $name .Values.monitoring.labels nil) }}
spec:
  {{- .Files.Get "files/rules.yaml" | nindent 2 }}
{{- end }}
{{- end }}
