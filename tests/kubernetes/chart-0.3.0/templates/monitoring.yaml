{{- with .Values.monitoring }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $.Release.Name | quote }}
  {{- with .labels }}
  labels: {{ toJson . }}
  {{- end }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $.Release.Name | quote }}, postoffice/scrape: "true"}
  endpoints:
    - port: http
      authorization:
        credentials: {name: {{ .secret | default (print $.Release.Name "-scrape") }}, key: token}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $.Release.Name | quote }}
  {{- with .labels }}
  labels: {{ toJson . }}
  {{- end }}
spec: {{ $.Files.Get "alerts.yml" | fromYaml | toJson }}
{{- end }}
{{- end }}
