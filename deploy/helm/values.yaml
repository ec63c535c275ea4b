# With these values and the release name `postoffice` the chart makes the same objects as
# deploy/kubernetes/base, whose comments give the reasons. docs/kubernetes.md is the manual.

# The NAME of objects and volumes, which cannot be changed later. Empty: the release's name, also
# when the chart is a dependency. There are two exceptions:
# - A release's name that contains the name of a parent chart would collide with the parent's own
#   objects. It becomes RELEASE-postoffice, for example shop-postoffice for the release `shop` of
#   the chart `shop`. This does not apply if the parent's name contains `postoffice`.
# - A name that is not valid for a Service or a label becomes the nearest valid name, for example
#   postoffice-2026 for `2026`.
fullnameOverride: ""

image:
  repository: postoffice
  tag: "" # Empty: the chart's version.
  digest: "" # sha256:...
  pullPolicy: "" # Empty: Kubernetes decides.
  pullSecrets: [] # Names.

# 1, 3 or 5. Read "Grow and shrink" in the manual before you lower it.
replicas: 3

# The Secret with the keys cluster-secret and tokens. Empty: NAME.
existingSecret: ""

# Encrypts stored secrets with the file secrets-key of that Secret. The chart never generates it: add
# it yourself, and keep a copy. docs/security.md says how to rotate it, and how to switch this off.
encryptSecrets: false

# Neither can be changed in a StatefulSet that exists.
storage:
  size: 20Gi
  className: "" # Empty: the default one.

# Such as 1h. When a volume is nearly full, the oldest delivered messages are removed early, but none
# younger than this. Empty: there is no minimum.
# With several replicas, also set POSTOFFICE_MAX_STORE_BYTES in extraEnv to 40 % of a volume, so that a
# member that was down for long can copy the leader's store without giving up its own.
retentionMin: ""

# Compresses stored payloads, so that the volumes hold more messages. It costs CPU time.
compress: false

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# Certificates between the nodes. Without them, the cluster secret encrypts their traffic.
tls:
  enabled: false
  secret: "" # With tls.crt, tls.key and ca.crt. Empty: NAME-cluster-tls.

# TLS for the API. Probes and the ServiceMonitor follow.
apiTls:
  enabled: false
  secret: "" # With tls.crt, tls.key and, for Prometheus, ca.crt. Empty: NAME-api-tls.
  serverName: "" # The name in the certificate that Prometheus checks. Empty: NAME.NAMESPACE.svc.
  publicAuthority: false # Prometheus needs no ca.crt.

service:
  type: "" # Empty: ClusterIP.
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: [] # Such as {host: postoffice.example.com}; `paths` is [{path: /}] unless you give it.
  tls: [] # Such as {hosts: [postoffice.example.com], secretName: postoffice-ingress}.

# It opens the Raft port to the nodes alone, and closes all others but the API's.
networkPolicy:
  enabled: true

# Leaves the ids of user and group to OpenShift, whose default rules refuse others.
openshift: false

# As in a pod.
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: [] # Empty: over zones and machines. The chart adds the labelSelector.
priorityClassName: ""
serviceAccountName: ""
podLabels: {}
podAnnotations: {}

# A ServiceMonitor and the alerts, for the Prometheus operator.
monitoring:
  enabled: false
  secret: "" # With the key token. Empty: NAME-scrape.
  labels: {} # kube-prometheus-stack wants {release: ITS-RELEASE}.

# A ConfigMap with the key definitions.json. Empty: none.
definitionsConfigMap: ""

# For webhooks to your customers: docs/customers.md.
customerDisableAfter: "" # Such as 7d. An endpoint that fails for so long loses its backlog. Empty: never.
customerHttpsOnly: false
customerPortalName: "" # What customers read as the name of their portal. Empty: Webhooks.
eventTypesConfigMap: "" # With the key event-types. Empty: none.

# More entries for the container's env and volumeMounts, and for the pod's volumes. A variable
# replaces the chart's one of that name.
extraEnv: []
extraVolumeMounts: []
extraVolumes: []

# These are merged into the objects: maps key by key, while a list replaces the other one.
patches:
  statefulSet: {} # Such as {spec: {template: {spec: {runtimeClassName: gvisor}}}}
  container: {}
  service: {}
  serviceMonitor: {}
  networkPolicy: {}
