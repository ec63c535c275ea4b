{{- define "postoffice.service" }}
apiVersion: v1
kind: Service
metadata: {{ include "postoffice.metadata" . }}
spec:
  selector: {{ include "postoffice.labels" . }}
  ports:
    - {name: http, port: 4000, targetPort: http}
{{- end }}
{{- include "postoffice.patched" (list (include "postoffice.service" .) .Values.patches.service) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {app.kubernetes.io/name: {{ .Release.Name | quote }}, postoffice/scrape: "true"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "postoffice.labels" . }}
  ports:
    - {name: http, port: 4000, targetPort: http}
    - {name: raft, port: 4001, targetPort: raft}
