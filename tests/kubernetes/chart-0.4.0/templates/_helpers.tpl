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
{{- $name = .Values.fullnameOverride | default $name }}
{{- if ne $name $release }}
  {{- $nodes := lookup "v1" "Service" .Release.Namespace (print $release "-nodes") }}
  {{- if dig "metadata" "labels" "postoffice/scrape" "" $nodes }}
    {{- if not .Values.fullnameOverride }}
      {{- $name = $release }}
    {{- else if not $parents }}
      {{- fail (printf "fullnameOverride: the cluster runs as %s, and would lose its volumes under another name" $release) }}
    {{- end }}
  {{- end }}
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
