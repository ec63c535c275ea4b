# With a namePrefix, selectors, the nodes' addresses and the names of Secrets get it, too. So
# two clusters in one namespace have nothing in common.
nameReference:
  - kind: Name
    fieldSpecs:
      - path: metadata/labels/app.kubernetes.io\/name
      - path: spec/selector/app.kubernetes.io\/name
        kind: Service
      - path: spec/selector/matchLabels/app.kubernetes.io\/name
        kind: StatefulSet
      - path: spec/template/metadata/labels/app.kubernetes.io\/name
        kind: StatefulSet
      - path: spec/volumeClaimTemplates/metadata/labels/app.kubernetes.io\/name
        kind: StatefulSet
      - path: spec/template/spec/topologySpreadConstraints/labelSelector/matchLabels/app.kubernetes.io\/name
        kind: StatefulSet
      - path: spec/template/spec/containers/env/value
        kind: StatefulSet
      - path: spec/template/spec/volumes/secret/secretName
        kind: StatefulSet
      - path: spec/selector/matchLabels/app.kubernetes.io\/name
        kind: PodDisruptionBudget
      - path: spec/podSelector/matchLabels/app.kubernetes.io\/name
        kind: NetworkPolicy
      - path: spec/ingress/from/podSelector/matchLabels/app.kubernetes.io\/name
        kind: NetworkPolicy
      - path: spec/selector/matchLabels/app.kubernetes.io\/name
        kind: ServiceMonitor
      - path: spec/endpoints/authorization/credentials/name
        kind: ServiceMonitor
