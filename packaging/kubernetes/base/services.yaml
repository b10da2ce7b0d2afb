# Generated from the chart by packaging/helm/write-manifests, with the values insecure=true.
# For clients.
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: quorate
  name: quorate
spec:
  selector: {app.kubernetes.io/name: quorate}
  ports:
  - {name: zookeeper, port: 2181}
  - {name: http, port: 7180}
  - {name: grpc, port: 7181}
---
# Names of the single servers, such as quorate-1.quorate-servers. Servers need these names before they are ready.
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: quorate
  name: quorate-servers
spec:
  selector: {app.kubernetes.io/name: quorate}
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
  - {name: peer, port: 7182}
