# The nodes encrypt what they send to each other. It needs the Secret postoffice-cluster-tls.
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
                  - {name: POSTOFFICE_CLUSTER_TLS_CERT, value: /cluster-tls/tls.crt}
                  - {name: POSTOFFICE_CLUSTER_TLS_KEY, value: /cluster-tls/tls.key}
                  - {name: POSTOFFICE_CLUSTER_TLS_CA, value: /cluster-tls/ca.crt}
                volumeMounts:
                  - {name: cluster-tls, mountPath: /cluster-tls, readOnly: true}
            volumes:
              - name: cluster-tls
                secret: {secretName: postoffice-cluster-tls, defaultMode: 0440}
