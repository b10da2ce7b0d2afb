# The values of the chart, with their defaults. See docs/operating/kubernetes.md.

# Name of the resources. Empty: from the name of the release. Another name means another ensemble, with new volumes.
fullnameOverride: ""
# Number of servers. Pods join and leave the ensemble when it changes.
replicas: 3
# Each server needs a node of its own. Turn this off for kind and minikube.
separateNodes: true

image:
  repository: quorate
  # Empty: the version of the chart.
  tag: ""
  # Empty: the default of Kubernetes.
  pullPolicy: ""
  # Names of secrets for the registry.
  pullSecrets: []

# The volume of each server. Kubernetes refuses to change these values later.
storage:
  size: 10Gi
  # Empty: the default class of the cluster.
  className: ""

resources:
  requests: {cpu: 500m, memory: 1Gi}
  # About 3/4 of this limit is for znodes.
  limits: {memory: 1Gi}

# Servers without a vote, for subscribers. Except for these values and `separateNodes`, they are like the other servers.
observers:
  replicas: 0
  # An observer holds all znodes, and its subscribers.
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  # Adds to `env`, and replaces variables with the same name.
  env: {}
  # The service for subscribers, NAME-observers.
  service:
    type: ""
    loadBalancerSourceRanges: []
    annotations: {}

# Set either this or `tls.enabled`. With `insecure`, every pod that reaches the servers can read and change the data.
insecure: false

# TLS for clients and between servers. The secrets have the keys tls.crt, tls.key and ca.crt, as from cert-manager.
tls:
  enabled: false
  # Empty: NAME-tls.
  secret: ""
  # Empty: NAME-peer-tls. Its CA must give no client a certificate with the name of a server.
  peerSecret: ""
  # For certificates with *.NAME-servers.DOMAIN: NAMESPACE, NAMESPACE.svc or NAMESPACE.svc.cluster.local.
  # Empty: they list each server, as NAME-1.NAME-servers.
  domain: ""

# Clients need tokens instead of certificates. Needs TLS.
tokens:
  enabled: false
  # Issuer of the cluster's service accounts: kubectl get --raw /.well-known/openid-configuration
  issuer: https://kubernetes.default.svc.cluster.local
  # Your part of the auth file: grants, and further issuers. The chart adds the issuer `k8s`, which gives no scopes.
  authFile: ""

# For the Prometheus Operator.
monitoring:
  enabled: false
  # The alerts cover all ensembles, so one release with them is enough.
  alerts: true
  # Labels by which Prometheus selects monitors and rules.
  labels: {}

backups:
  # With TLS but without tokens, a change of this value restarts the servers, which then get the job's password.
  enabled: false
  schedule: "0 3 * * *"
  # Number of backups that stay.
  keep: 14
  # With TLS but without tokens: a secret with NAME:PASSWORD in the key operator.password, which makes the job the super user.
  # Empty: the chart creates NAME-operator. Name your own if you use `helm template` or Argo CD, which cannot read that
  # secret back, and would change the password each time.
  passwordSecret: ""
  podLabels: {}
  podAnnotations: {}
  storage:
    size: 20Gi
    className: ""

# Further variables of the servers, by name. They replace those of the chart.
env: {}
# Names of further secrets, which the servers find in /secrets/NAME.
secrets: []

# Lets `helm upgrade` restart servers although others are down.
updateWithPodsDown: false
# The longest time that a pod waits to be removed from the ensemble, or until the quorum can do without it.
terminationGracePeriodSeconds: 300

# For the pods of servers and of backups.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Leaves user and groups to the platform, as OpenShift demands. Otherwise they are 1000.
userFromPlatform: false
# These fields replace those of the chart, in the pod and in the container.
podSecurityContext: {}
securityContext: {}

# For the pods of servers. `separateNodes` adds to the affinity.
affinity: {}
# A constraint without a labelSelector counts the servers of this release.
topologySpreadConstraints: []
podLabels: {}
podAnnotations: {}
envFrom: []
initContainers: []
extraContainers: []
extraVolumes: []
extraVolumeMounts: []

# For all resources and pods.
commonLabels: {}

# The service for clients.
service:
  # Empty: ClusterIP. With `insecure`, any host that reaches a LoadBalancer or NodePort can read and change the data.
  type: ""
  loadBalancerSourceRanges: []
  annotations: {}

serviceAccount:
  annotations: {}

networkPolicy:
  enabled: true
  # Further sources of clients, as in `from` of a network policy.
  clients: []
