# One node, for development or little traffic: kind, k3s, minikube. It can grow later, by
# `kubectl scale`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../base]
patches:
  # By position: a merged patch would move the variable in front of those that it uses.
  - target: {kind: StatefulSet, name: postoffice}
    patch: |
      - {op: test, path: /spec/template/spec/containers/0/env/7/name, value: POSTOFFICE_INITIAL_CLUSTER}
      - op: replace
        path: /spec/template/spec/containers/0/env/7/value
        value: "1=$(SET_NAME)-0.$(SERVICE_NAME):4001"
  # With one pod it would block every drain.
  - target: {kind: PodDisruptionBudget, name: postoffice}
    patch: |
      $patch: delete
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: postoffice}
  - target: {kind: HorizontalPodAutoscaler, name: postoffice}
    patch: |
      $patch: delete
      apiVersion: autoscaling/v2
      kind: HorizontalPodAutoscaler
      metadata: {name: postoffice}
