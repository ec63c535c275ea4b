# Five nodes survive the loss of two. `kubectl scale` does the same to a running cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../base]
patches:
  - target: {kind: HorizontalPodAutoscaler, name: postoffice}
    patch: |
      - {op: replace, path: /spec/minReplicas, value: 5}
