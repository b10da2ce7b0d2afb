# Generated from the chart by packaging/helm/write-manifests, with the values insecure=true.
# The pods may read `replicas` of the stateful sets of voters and observers, and nothing else.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate
rules:
- apiGroups: [apps]
  resources: [statefulsets/scale]
  resourceNames: [quorate, quorate-observers]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorate}
subjects:
- {kind: ServiceAccount, name: quorate}
