apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: postoffice
spec:
  # Only the headless Service has the second label: with both, each pod would count twice. It
  # also names pods that are not ready.
  selector:
    matchLabels: {app.kubernetes.io/name: postoffice, postoffice/scrape: "true"}
  endpoints:
    - port: http
      authorization:
        credentials: {name: postoffice-scrape, key: token}
