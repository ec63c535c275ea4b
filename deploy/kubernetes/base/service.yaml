# For clients: any node that is ready answers everything.
apiVersion: v1
kind: Service
metadata:
  name: postoffice
spec:
  ports:
    - {name: http, port: 4000, targetPort: http}
---
# A name for each pod. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: postoffice-nodes
  labels: {postoffice/scrape: "true"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  ports:
    - {name: http, port: 4000, targetPort: http}
    # A service mesh must not guess the protocol.
    - {name: raft, port: 4001, targetPort: raft, appProtocol: tcp}
