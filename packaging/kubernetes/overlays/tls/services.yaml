# Generated from the chart by packaging/helm/write-manifests, with the values tls.enabled=true.
# For clients.
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: quorate
  name: quorate
spec:
  $patch: replace
  selector: {app.kubernetes.io/name: quorate}
  ports:
  - {name: zookeeper, port: 2281}
  - {name: http, port: 7180, appProtocol: tcp}
  - {name: grpc, port: 7181, appProtocol: tcp}
