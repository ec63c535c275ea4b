# With these values and the release name `postoffice` the chart makes the same objects as
# deploy/kubernetes/base, whose comments give the reasons. docs/kubernetes.md is the manual.
image:
  repository: postoffice
  tag: "" # Empty: the chart's version.
  pullSecrets: [] # Names.

# 1, 3 or 5. Read "Grow and shrink" in the manual before you change it.
replicas: 3

# The Secret with the keys cluster-secret and tokens. Empty: the release's name.
existingSecret: ""

# Neither can be changed in a StatefulSet that exists.
storage:
  size: 20Gi
  className: "" # Empty: the default one.

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# TLS between the nodes.
tls:
  enabled: false
  secret: "" # With tls.crt, tls.key and ca.crt. Empty: RELEASE-cluster-tls.

# A ServiceMonitor and the alerts, for the Prometheus operator.
monitoring:
  enabled: false
  secret: "" # With the key token. Empty: RELEASE-scrape.
  labels: {} # kube-prometheus-stack wants {release: ITS-RELEASE}.

# A ConfigMap with the key definitions.json. Empty: none.
definitionsConfigMap: ""

# More entries for the container's env and volumeMounts, and for the pod's volumes.
extraEnv: []
extraVolumeMounts: []
extraVolumes: []

# These are merged into the objects: maps key by key, while a list replaces the other one.
patches:
  statefulSet: {} # Such as {spec: {template: {spec: {nodeSelector: {disk: ssd}}}}}
  container: {}
  service: {}
