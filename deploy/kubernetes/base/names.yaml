# Names that follow a namePrefix (references.yaml). kustomize does not send these objects.
apiVersion: postoffice.invalid/v1
kind: Name
metadata: {name: postoffice, annotations: {config.kubernetes.io/local-config: "true"}}
---
apiVersion: postoffice.invalid/v1
kind: Name
metadata: {name: postoffice-nodes, annotations: {config.kubernetes.io/local-config: "true"}}
---
apiVersion: postoffice.invalid/v1
kind: Name
metadata: {name: postoffice-cluster-tls, annotations: {config.kubernetes.io/local-config: "true"}}
---
apiVersion: postoffice.invalid/v1
kind: Name
metadata: {name: postoffice-scrape, annotations: {config.kubernetes.io/local-config: "true"}}
