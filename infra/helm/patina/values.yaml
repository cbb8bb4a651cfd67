# The pods are named RELEASE-0, RELEASE-1, … The guide is ops/guide/operate/kubernetes.md.

# Required. The region's name, or `global`.
cluster: ""
# Required. An image of infra/images/Dockerfile.
image: ""
imagePullSecrets: []
replicas: 3

# The Secret with a file POD.machine for each pod that has one, and with the join `token` for the others. Default: the release's name.
secret: ""
# The URLs of signers outside this release. Default: its first three pods are asked.
signers: []
# Routers and agents call each pod as POD.DOMAIN. Default: RELEASE.NAMESPACE.svc.cluster.local.
domain: ""
# A Secret with variables for the agents, such as the keys for S3.
envSecret: ""
# Further variables. PATINA__SECTION__KEY sets a key of the configuration.
env: {}
# For the agents' service account, which has no rights. An annotation can give it a role for S3.
serviceAccountAnnotations: {}

# The limit of an agent's container, at least 2048. Each of its nine processes for SQL may take a twelfth.
memoryMiB: 3072
requests: { cpu: 250m, memory: 512Mi }
storage: { size: 10Gi, className: "" }

# Further volumes, and their places in the agents' containers. A Secret with a key needs `defaultMode: 0440`.
extraVolumes: []
extraVolumeMounts: []

# For the pods of the agents and of the registrar.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Only for the agents' pods. The registrar has its own, so that a rule which spreads the agents leaves it a node.
podAnnotations: {}
affinity: {}

xds:
  # Serves Envoy and gRPC clients on port 18000.
  enabled: false
  # `read` lets clients in without a credential.
  anonymous: none

registrar:
  # Turns the registrar on. No other Kubernetes cluster of the region may have this name.
  name: ""
  # The Secret with the files of `patina tls client --right write`. Default: RELEASE-registrar.
  secret: ""
  # Follows only this namespace, and has rights only there. Default: all.
  namespace: ""
  podAnnotations: {}
  affinity: {}
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }
