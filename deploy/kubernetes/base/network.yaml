# Only the nodes themselves reach the Raft port. The API is open to the cluster, behind
# tokens. Targets can be anywhere, so that outgoing traffic is not limited.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: postoffice
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: postoffice}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
    - ports: [{port: raft}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: postoffice}
