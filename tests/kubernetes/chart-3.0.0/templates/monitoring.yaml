{{- define "postoffice.serviceMonitor" }}
{{- $name := include "postoffice.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ quote $name }}
  {{- with .Values.monitoring.labels }}
  labels: {{ toJson . }}
  {{- end }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: {{ quote $name }}, postoffice/scrape: "true"}
  endpoints:
    - port: http
      authorization:
        credentials: {name: {{ .Values.monitoring.secret | default (print $name "-scrape") | quote }}, key: token}
      {{- /* The job is the Service's name. Alerts and dashboard know a silent node by it alone. */}}
      {{- if not (contains "postoffice" $name) }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $name }}-postoffice-nodes}
      {{- end }}
      {{- if (.Values.apiTls).enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ .Values.apiTls.serverName | default (printf "%s.%s.svc" $name .Release.Namespace) | quote }}
        {{- if not .Values.apiTls.publicAuthority }}
        ca:
          secret: {name: {{ include "postoffice.apiTlsSecret" . | quote }}, key: ca.crt}
        {{- end }}
      {{- end }}
{{- end }}

{{- if (.Values.monitoring).enabled }}
{{- include "postoffice.patched" (list (include "postoffice.serviceMonitor" .) .Values.patches.serviceMonitor) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "postoffice.name" . | quote }}
  {{- with .Values.monitoring.labels }}
  labels: {{ toJson . }}
  {{- end }}
spec: {{ .Files.Get "alerts.yml" | fromYaml | toJson }}
{{- end }}
