# Tells kustomize where else names stand. With a namePrefix or nameSuffix the pods then find
# each other, and no selector matches the pods of another cluster in the same namespace.
nameReference:
  - kind: StatefulSet
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/spec/containers/env/value
      - kind: StatefulSet
        path: spec/selector/matchLabels/app.kubernetes.io\/name
      - kind: StatefulSet
        path: spec/template/metadata/labels/app.kubernetes.io\/name
      - kind: StatefulSet
        path: spec/template/spec/topologySpreadConstraints/labelSelector/matchLabels/app.kubernetes.io\/name
      - kind: Service
        path: metadata/labels/app.kubernetes.io\/name
      - kind: Service
        path: spec/selector/app.kubernetes.io\/name
      - kind: PodDisruptionBudget
        path: spec/selector/matchLabels/app.kubernetes.io\/name
      - kind: NetworkPolicy
        path: spec/podSelector/matchLabels/app.kubernetes.io\/name
      - kind: NetworkPolicy
        path: spec/ingress/from/podSelector/matchLabels/app.kubernetes.io\/name
      - kind: ServiceMonitor
        path: spec/selector/matchLabels/app.kubernetes.io\/name
  - kind: Service
    fieldSpecs:
      - kind: StatefulSet
        path: spec/template/spec/containers/env/value
