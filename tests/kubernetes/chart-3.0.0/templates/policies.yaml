{{- define "postoffice.networkPolicy" }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{ include "postoffice.metadata" . }}
spec:
  podSelector:
    matchLabels: {{ include "postoffice.labels" . }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
    - ports: [{port: raft}]
      from:
        - podSelector:
            matchLabels: {{ include "postoffice.labels" . }}
{{- end }}
{{- if dig "enabled" true (.Values.networkPolicy | default dict) }}
{{- include "postoffice.patched" (list (include "postoffice.networkPolicy" .) .Values.patches.networkPolicy) }}
{{- end }}
{{- if ne (int .Values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{ include "postoffice.metadata" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "postoffice.labels" . }}
{{- end }}
