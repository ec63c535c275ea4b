# Five nodes survive the loss of two.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
replicas:
  - {name: postoffice, count: 5}
