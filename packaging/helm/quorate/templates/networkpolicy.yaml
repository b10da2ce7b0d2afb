{{- if ne (toString (.Values.networkPolicy).enabled) "false" -}}
# Works only if the network plug-in of the cluster enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "quorate.metadata" (list . (include "quorate.name" .) nil nil) }}
spec:
  podSelector:
    {{ include "quorate.allServers" . }}
  policyTypes: [Ingress]
  ingress:
  # Servers
  - from:
    - podSelector:
        {{ include "quorate.allServers" . }}
    ports:
    - port: peer
  # Clients
  - from:
    - podSelector:
        matchLabels: {quorate-client: "true"}
    {{- with (.Values.networkPolicy).clients }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    ports:
    - port: zookeeper
    - port: http
    - port: grpc
  # Probes and metrics
  - ports:
    - port: health
{{- end }}
