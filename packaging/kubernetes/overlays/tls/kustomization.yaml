# TLS for clients and servers, both with certificates. They come from two secrets with the keys tls.crt, tls.key and
# ca.crt, as cert-manager creates them: quorate-tls for clients, and quorate-peer-tls for connections between servers.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../base]
patches:
- path: statefulset.yaml
- target: {kind: Service, name: quorate}
  patch: |
    - {op: replace, path: /spec/ports/0, value: {name: zookeeper, port: 2281}}
- path: statefulset.yaml
- path: services.yaml
