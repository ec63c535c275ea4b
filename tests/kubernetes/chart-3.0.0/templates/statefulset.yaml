{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas: a cluster begins with one node or with three, so 2 is not possible" }}
{{- end }}

{{- /* The path of the web admin: the Ingress's first that is plain, and is none of the node's own. */}}
{{- define "postoffice.basePath" }}
{{- $paths := list }}
{{- if (.Values.ingress).enabled }}
{{- range .Values.ingress.hosts }}
{{- range .paths | default (list (dict "path" "/")) }}
{{- $path := toString .path }}
{{- if and (regexMatch "^/[A-Za-z0-9._~/-]*$" $path) (not (regexMatch "^/(api|in|metrics|livez|readyz)(/|$)" $path)) }}
{{- $paths = append $paths (trimSuffix "/" $path) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $paths (not (has "" $paths)) }}{{ first $paths }}{{ end }}
{{- end }}

{{- define "postoffice.env" }}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- {name: SET, value: {{ include "postoffice.name" . | quote }}}
- {name: NODES, value: {{ include "postoffice.name" . }}-nodes}
- {name: POSTOFFICE_RAFT_ADVERTISE, value: "$(POD_NAME).$(NODES):4001"}
- {name: POSTOFFICE_ADVERTISE_URL, value: "{{ include "postoffice.scheme" . }}://$(POD_NAME).$(NODES):4000{{ include "postoffice.basePath" . }}"}
- {name: POSTOFFICE_RAFT_LISTEN, value: "[::]:4001"}
- {name: POSTOFFICE_REJOIN, value: "true"}
- name: POSTOFFICE_INITIAL_CLUSTER
  {{- if eq (int .Values.replicas) 1 }}
  value: "1=$(SET)-0.$(NODES):4001"
  {{- else }}
  value: "1=$(SET)-0.$(NODES):4001,2=$(SET)-1.$(NODES):4001,3=$(SET)-2.$(NODES):4001"
  {{- end }}
- {name: POSTOFFICE_CLUSTER_SECRET_FILE, value: /secrets/cluster-secret}
- {name: POSTOFFICE_API_TOKENS_FILE, value: /secrets/tokens}
{{- if eq (toString .Values.encryptSecrets) "true" }}
- {name: POSTOFFICE_SECRETS_KEY_FILE, value: /secrets/secrets-key}
{{- end }}
{{- if .Values.tls.enabled }}
- {name: POSTOFFICE_CLUSTER_TLS_CERT, value: /cluster-tls/tls.crt}
- {name: POSTOFFICE_CLUSTER_TLS_KEY, value: /cluster-tls/tls.key}
- {name: POSTOFFICE_CLUSTER_TLS_CA, value: /cluster-tls/ca.crt}
{{- end }}
{{- if (.Values.apiTls).enabled }}
- {name: POSTOFFICE_TLS_CERT, value: /api-tls/tls.crt}
- {name: POSTOFFICE_TLS_KEY, value: /api-tls/tls.key}
{{- end }}
{{- if .Values.definitionsConfigMap }}
- {name: POSTOFFICE_DEFINITIONS, value: /definitions/definitions.json}
{{- end }}
{{- with .Values.customerDisableAfter }}
- {name: POSTOFFICE_CUSTOMER_DISABLE_AFTER, value: {{ toJson . | trimAll "\"" | quote }}}
{{- end }}
{{- with .Values.customerHttpsOnly }}
- {name: POSTOFFICE_CUSTOMER_HTTPS_ONLY, value: {{ quote . }}}
{{- end }}
{{- with .Values.customerPortalName }}
- {name: POSTOFFICE_CUSTOMER_PORTAL_NAME, value: {{ quote . }}}
{{- end }}
{{- if .Values.eventTypesConfigMap }}
- {name: POSTOFFICE_EVENT_TYPES_FILE, value: /event-types/event-types}
{{- end }}
{{- with .Values.compress }}
- {name: POSTOFFICE_COMPRESS, value: {{ quote . }}}
{{- end }}
{{- with .Values.retentionMin }}
- {name: POSTOFFICE_RETENTION_MIN, value: {{ quote . }}}
{{- end }}
{{- end }}

{{- define "postoffice.container" }}
{{- $https := ternary ", scheme: HTTPS" "" (eq (include "postoffice.scheme" .) "https") }}
name: postoffice
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- /* Kubernetes refuses a name that comes twice, and a variable must stand before its use. */}}
{{- $extra := dict }}
{{- range .Values.extraEnv }}{{ $_ := set $extra .name . }}{{ end }}
env:
  {{- range include "postoffice.env" . | fromYamlArray }}
  {{- if not (and (hasKey $extra .name) (hasPrefix "POSTOFFICE_" .name)) }}
  - {{ get $extra .name | default . | toJson }}
  {{- $_ := unset $extra .name }}
  {{- end }}
  {{- end }}
  {{- range .Values.extraEnv }}
  {{- if hasKey $extra .name }}
  - {{ get $extra .name | toJson }}
  {{- $_ := unset $extra .name }}
  {{- end }}
  {{- end }}
ports:
  - {name: http, containerPort: 4000}
  - {name: raft, containerPort: 4001}
startupProbe:
  httpGet: {path: /livez, port: http{{ $https }}}
  periodSeconds: 5
  failureThreshold: 360
livenessProbe:
  httpGet: {path: /livez, port: http{{ $https }}}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: http{{ $https }}}
  periodSeconds: 5
  timeoutSeconds: 3
  failureThreshold: 2
resources: {{ toJson .Values.resources }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: data, mountPath: /data}
  - {name: secrets, mountPath: /secrets, readOnly: true}
  {{- if .Values.tls.enabled }}
  - {name: cluster-tls, mountPath: /cluster-tls, readOnly: true}
  {{- end }}
  {{- if $https }}
  - {name: api-tls, mountPath: /api-tls, readOnly: true}
  {{- end }}
  {{- if .Values.definitionsConfigMap }}
  - {name: definitions, mountPath: /definitions, readOnly: true}
  {{- end }}
  {{- if .Values.eventTypesConfigMap }}
  - {name: event-types, mountPath: /event-types, readOnly: true}
  {{- end }}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "postoffice.statefulSet" }}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{ include "postoffice.metadata" . }}
spec:
  serviceName: {{ include "postoffice.name" . }}-nodes
  replicas: {{ int .Values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{ include "postoffice.labels" . }}
  template:
    metadata:
      labels: {{ merge (include "postoffice.labels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $field := list "nodeSelector" "tolerations" "affinity" "priorityClassName" "serviceAccountName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - {name: {{ quote . }}}
        {{- end }}
      {{- end }}
      securityContext:
        {{- if not .Values.openshift }}
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        {{- end }}
        runAsNonRoot: true
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        - {{ merge (deepCopy .) (dict "labelSelector" (dict "matchLabels" (include "postoffice.labels" $ | fromYaml))) | toJson }}
        {{- else }}
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "postoffice.labels" $ }}
        {{- end }}
        {{- end }}
      containers:
        - {{ include "postoffice.patched" (list (include "postoffice.container" .) .Values.patches.container) | nindent 10 }}
      volumes:
        - name: secrets
          secret: {secretName: {{ include "postoffice.secret" . | quote }}, defaultMode: 0440}
        {{- if .Values.tls.enabled }}
        - name: cluster-tls
          secret: {secretName: {{ .Values.tls.secret | default (print (include "postoffice.name" .) "-cluster-tls") | quote }}, defaultMode: 0440}
        {{- end }}
        {{- if (.Values.apiTls).enabled }}
        - name: api-tls
          secret: {secretName: {{ include "postoffice.apiTlsSecret" . | quote }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.definitionsConfigMap }}
        - name: definitions
          configMap: {name: {{ quote . }}}
        {{- end }}
        {{- with .Values.eventTypesConfigMap }}
        - name: event-types
          configMap: {name: {{ quote . }}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{ include "postoffice.labels" . }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size }}}}
{{- end }}
{{- include "postoffice.patched" (list (include "postoffice.statefulSet" .) .Values.patches.statefulSet) }}
