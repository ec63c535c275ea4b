# One node, for development or little traffic. docs/kubernetes.md tells how it grows.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: postoffice}
      spec:
        replicas: 1
        template:
          spec:
            containers:
              - name: postoffice
                env:
                  # A variable must stand before its use, and kustomize puts these first.
                  - {name: SET}
                  - {name: NODES}
                  - {name: POSTOFFICE_INITIAL_CLUSTER, value: "1=$(SET)-0.$(NODES):4001"}
  # With one pod it would block every drain.
  - patch: |
      $patch: delete
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: postoffice}
