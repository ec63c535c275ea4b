# Three nodes. Name this folder in a kustomization of your own: docs/kubernetes.md tells how.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - service.yaml
  - statefulset.yaml
  - budget.yaml
  - network.yaml
  - names.yaml
labels:
  - pairs: {app.kubernetes.io/name: postoffice}
    includeSelectors: true
images:
  - {name: postoffice, newTag: 4.0.0}
configurations: [references.yaml]
