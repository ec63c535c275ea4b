# Three nodes. Copy this folder or use it as a base; docs/kubernetes.md tells how.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - service.yaml
  - statefulset.yaml
  - minimum.yaml
  - budget.yaml
  - network.yaml
configurations: [names.yaml]
labels:
  - pairs: {app.kubernetes.io/name: postoffice}
    includeSelectors: true
images:
  - {name: postoffice, newName: postoffice, newTag: 0.3.0}
secretGenerator:
  # Nodes read changed files by themselves: no new name, and so no restart.
  - name: postoffice
    files: [secrets/cluster-secret, secrets/tokens]
    options: {disableNameSuffixHash: true}
