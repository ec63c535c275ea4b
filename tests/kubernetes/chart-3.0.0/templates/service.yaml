{{- define "postoffice.service" }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "postoffice.name" . | quote }}
  labels: {{ include "postoffice.labels" . }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  selector: {{ include "postoffice.labels" . }}
  ports:
    - {name: http, port: 4000, targetPort: http{{ if (.Values.apiTls).enabled }}, appProtocol: https{{ end }}}
{{- end }}
{{- include "postoffice.patched" (list (include "postoffice.service" .) .Values.patches.service) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "postoffice.name" . }}-nodes
  labels: {app.kubernetes.io/name: {{ include "postoffice.name" . | quote }}, postoffice/scrape: "true"}
  {{- if contains "/charts/" .Template.BasePath }}
  annotations: {postoffice/chart: {{ dir .Template.BasePath | quote }}}
  {{- end }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "postoffice.labels" . }}
  ports:
    - {name: http, port: 4000, targetPort: http{{ if (.Values.apiTls).enabled }}, appProtocol: https{{ end }}}
    - {name: raft, port: 4001, targetPort: raft, appProtocol: tcp}
