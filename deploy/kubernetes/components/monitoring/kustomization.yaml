# A ServiceMonitor and the alerts, for the Prometheus operator. It needs the Secret
# postoffice-scrape.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [monitor.yaml, alerts.yaml]
