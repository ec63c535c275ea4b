# Drains take one node at a time. A node that never becomes ready blocks all others:
# look at `postoffice status` before you force one.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: postoffice
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: postoffice}
