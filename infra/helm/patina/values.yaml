# See ops/guide/operate/kubernetes.md for how to install this chart. Its pods are named RELEASE-0, RELEASE-1 and so on.

# Required. The region's name, or `global` for the routers.
cluster: ""
# Required. An image built from infra/images/Dockerfile.
image: ""
imagePullSecrets: []
replicas: 3

# The Secret that pods use to join the fleet. A pod uses its join bundle, POD.machine, if the Secret has one, and
# otherwise enrols with the join token in `token`. Default: the release's name.
secret: ""
# The URLs of signers (agents that enrol new hosts) outside this release. Default: this release's first three pods.
signers: []
# Routers and other agents reach each pod at POD.DOMAIN. Default: RELEASE.NAMESPACE.svc.cluster.local.
domain: ""
# A Secret with environment variables for the agents, such as S3 credentials.
envSecret: ""
# Additional environment variables. Use PATINA__SECTION__KEY to set a configuration key.
env: {}
# Annotations for the agents' service account, which has no permissions. An annotation can give it a role for S3.
serviceAccountAnnotations: {}

# The memory limit of an agent's container, at least 2048. Each of the agent's nine SQL processes may use a twelfth.
memoryMiB: 3072
requests: { cpu: 250m, memory: 512Mi }
storage: { size: 10Gi, className: "" }

# Additional volumes, and their mounts in the agents' containers. A Secret that holds a key needs `defaultMode: 0440`.
extraVolumes: []
extraVolumeMounts: []

# These scheduling settings apply to both the agents and the registrar.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# These settings apply only to the agents. The registrar has separate ones, so that a rule which spreads the agents
# across nodes does not make the registrar unschedulable.
podAnnotations: {}
affinity: {}

xds:
  # Serves Envoy and gRPC clients on port 18000.
  enabled: false
  # Set this to `read` to admit clients without a credential.
  anonymous: none

registrar:
  # To enable the registrar, set a name for this Kubernetes cluster. The name must be unique within the region.
  name: ""
  # The Secret that holds the files created by `patina tls client --right write`. Default: RELEASE-registrar.
  secret: ""
  # Limits the registrar, and its permissions, to one namespace. Default: all namespaces.
  namespace: ""
  podAnnotations: {}
  affinity: {}
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }
