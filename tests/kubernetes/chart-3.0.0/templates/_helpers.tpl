{{/*
`helm upgrade --reuse-values` brings the values.yaml of the installed chart, so templates do
without any value that 0.3.0 did not have.
*/}}

{{/*
The name of objects, volumes and Secret. Kubernetes cannot change it, so it is the release's
name, as in 0.3.0, wherever that is possible.
*/}}
{{- define "postoffice.name" -}}
{{- $release := .Release.Name }}
{{- $name := $release }}
{{- $parents := regexSplit "/charts/" .Template.BasePath -1 | initial }}
{{- range $parents }}
  {{- /* By convention such a parent names its own objects after the release. */}}
  {{- if and (contains . $release) (not (contains "postoffice" .)) }}
    {{- $name = printf "%s-%s" $release ($.Chart.Name | lower | replace "_" "-") }}
  {{- end }}
{{- end }}
{{- /* A Service's name begins with a letter and has no dots; a pod's labels allow 52 characters. */}}
{{- $name = regexReplaceAll "^([0-9])" $name "postoffice-${1}" | replace "." "-" }}
{{- if gt (len $name) 52 }}
  {{- $name = printf "%s-%s" (trunc 43 $name) (sha256sum $name | trunc 8) }}
{{- end }}
{{- $override := .Values.fullnameOverride | default "" | toString }}
{{- if eq $override $release }}
  {{- $name = $release }}
{{- else if $override }}
  {{- $name = include "postoffice.overridden" (list . $override $parents) }}
{{- else if and (ne $name $release) (include "postoffice.runs" (list . $release)) }}
  {{- $name = $release }}
{{- end }}
{{- $name }}
{{- end }}

{{/* Takes the context and a name. Is empty unless Helm sees a cluster of that name. */}}
{{- define "postoffice.runs" -}}
{{- $nodes := lookup "v1" "Service" (index . 0).Release.Namespace (print (index . 1) "-nodes") }}
{{- dig "metadata" "labels" "postoffice/scrape" "" $nodes }}
{{- end }}

{{/*
Takes the context and the parent charts. Is empty unless the cluster of the release's name is this
chart's. In a dependency it may be that of another copy: since 0.5.0 its Service says whose it is, and
0.3.0, which set no appProtocol, had no second copies.
*/}}
{{- define "postoffice.ownsRelease" -}}
{{- $top := index . 0 }}
{{- $nodes := lookup "v1" "Service" $top.Release.Namespace (print $top.Release.Name "-nodes") }}
{{- $owner := dig "metadata" "annotations" "postoffice/chart" "" $nodes }}
{{- if or (not (index . 1)) (eq $owner (dir $top.Template.BasePath)) (not (contains "appProtocol" (toJson $nodes.spec))) }}yes{{ end }}
{{- end }}

{{/* Takes the context and a name. Is empty unless Helm sees a volume of that name. */}}
{{- define "postoffice.hasVolume" -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" (index . 0).Release.Namespace (printf "data-%s-0" (index . 1)) }}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/name" "" $claim) (index . 1) }}yes{{ end }}
{{- end }}

{{/*
Takes the context, fullnameOverride and the parent charts. 0.3.0 ignored that value, so a cluster or
volumes of the release's name keep it, if Helm can see them.
*/}}
{{- define "postoffice.overridden" -}}
{{- $top := index . 0 }}
{{- $override := index . 1 }}
{{- $release := $top.Release.Name }}
{{- $name := $override }}
{{- if include "postoffice.runs" (list $top $override) }}
{{- else if include "postoffice.runs" (list $top $release) }}
  {{- if include "postoffice.ownsRelease" (list $top (index . 2)) }}{{ $name = $release }}{{ end }}
{{- else if and (include "postoffice.hasVolume" (list $top $release)) (not (include "postoffice.hasVolume" (list $top $override))) }}
  {{- $name = $release }}
{{- end }}
{{- if and (eq $name $override) (not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name)) }}
  {{- fail "fullnameOverride: up to 52 small letters, digits and hyphens are expected, beginning with a letter" }}
{{- end }}
{{- $name }}
{{- end }}

{{/* All objects have this label, and all selectors look for it. */}}
{{- define "postoffice.labels" -}}
{app.kubernetes.io/name: {{ include "postoffice.name" . | quote }}}
{{- end }}

{{- define "postoffice.metadata" -}}
{name: {{ include "postoffice.name" . | quote }}, labels: {{ include "postoffice.labels" . }}}
{{- end }}

{{- define "postoffice.secret" -}}
{{ .Values.existingSecret | default (include "postoffice.name" .) }}
{{- end }}

{{- define "postoffice.apiTlsSecret" -}}
{{ (.Values.apiTls).secret | default (print (include "postoffice.name" .) "-api-tls") }}
{{- end }}

{{- define "postoffice.scheme" -}}
{{ if (.Values.apiTls).enabled }}https{{ else }}http{{ end }}
{{- end }}

{{/* Takes the YAML of an object and a patch. */}}
{{- define "postoffice.patched" -}}
{{- $object := fromYaml (index . 0) }}
{{- if $object.Error }}{{ fail $object.Error }}{{ end }}
{{- mergeOverwrite $object (deepCopy (index . 1 | default dict)) | toYaml }}
{{- end }}

{{/* The values that no template reads. The chart takes them, as 0.3.0 did; the notes name them. */}}
{{- define "postoffice.unknownValues" -}}
{{- $sections := dict
  "image" "repository tag digest pullPolicy pullSecrets"
  "storage" "size className"
  "tls" "enabled secret"
  "apiTls" "enabled secret serverName publicAuthority"
  "service" "type annotations"
  "ingress" "enabled className annotations hosts tls"
  "networkPolicy" "enabled"
  "monitoring" "enabled secret labels"
  "patches" "statefulSet container service serviceMonitor networkPolicy" }}
{{- $others := list "global" "enabled" "fullnameOverride" "replicas"
  "existingSecret" "encryptSecrets" "resources" "openshift" "nodeSelector" "tolerations" "affinity"
  "topologySpreadConstraints" "priorityClassName" "serviceAccountName" "podLabels" "podAnnotations"
  "customerDisableAfter" "customerHttpsOnly" "customerPortalName" "eventTypesConfigMap"
  "retentionMin" "compress" "definitionsConfigMap" "extraEnv" "extraVolumeMounts" "extraVolumes" }}
{{- $unknown := list }}
{{- range $key, $value := .Values }}
  {{- if hasKey $sections $key }}
    {{- range $inner, $_ := ternary $value dict (kindIs "map" $value) }}
      {{- if not (has $inner (splitList " " (get $sections $key))) }}
        {{- $unknown = append $unknown (print $key "." $inner) }}
      {{- end }}
    {{- end }}
  {{- else if not (has $key $others) }}
    {{- $unknown = append $unknown $key }}
  {{- end }}
{{- end }}
{{- join ", " $unknown }}
{{- end }}
