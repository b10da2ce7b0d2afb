# All servers on one node, for clusters such as kind and minikube. They are insecure, as in the base.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../base]
patches:
- path: statefulset.yaml
