# Topics and publishers from definitions.json in the ConfigMap postoffice-definitions.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: postoffice}
      spec:
        template:
          spec:
            containers:
              - name: postoffice
                env:
                  - {name: POSTOFFICE_DEFINITIONS, value: /definitions/definitions.json}
                volumeMounts:
                  # Whole, without subPath: only then are changed files seen.
                  - {name: definitions, mountPath: /definitions, readOnly: true}
            volumes:
              - name: definitions
                configMap: {name: postoffice-definitions}
