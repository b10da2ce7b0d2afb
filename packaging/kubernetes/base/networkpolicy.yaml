# Generated from the chart by packaging/helm/write-manifests, with the values insecure=true.
# Works only if the network plug-in of the cluster enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: quorate
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: quorate}
  policyTypes: [Ingress]
  ingress:
  # Servers
  - from:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: quorate}
    ports:
    - port: peer
  # Clients
  - from:
    - podSelector:
        matchLabels: {quorate-client: "true"}
    ports:
    - port: zookeeper
    - port: http
    - port: grpc
  # Probes and metrics
  - ports:
    - port: health
