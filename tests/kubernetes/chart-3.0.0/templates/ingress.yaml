{{- if (.Values.ingress).enabled }}
{{- with .Values.ingress }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "postoffice.name" $ | quote }}
  labels: {{ include "postoffice.labels" $ }}
  {{- with .annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .tls }}
  tls: {{ toJson . }}
  {{- end }}
  rules:
    {{- range .hosts | default (list) }}
    - host: {{ quote .host }}
      http:
        paths:
          {{- range .paths | default (list (dict "path" "/")) }}
          - path: {{ quote .path }}
            pathType: {{ .pathType | default "Prefix" }}
            backend:
              service: {name: {{ include "postoffice.name" $ | quote }}, port: {name: http}}
          {{- end }}
    {{- else }}
    {{- fail "ingress.hosts: name at least one, such as [{host: postoffice.example.com}]" }}
    {{- end }}
{{- end }}
{{- end }}
