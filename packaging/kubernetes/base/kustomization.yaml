# Three servers, for clients in the same namespace: kubectl apply --kustomize packaging/kubernetes/base
# They are insecure: every pod that reaches them can read and change the data. ../overlays/tls has authentication.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- serviceaccount.yaml
- configmap.yaml
- services.yaml
- statefulset.yaml
- poddisruptionbudget.yaml
- networkpolicy.yaml
