{{/* All objects have this label, and all selectors look for it. */}}
{{- define "postoffice.labels" -}}
{app.kubernetes.io/name: {{ .Release.Name | quote }}}
{{- end }}

{{- define "postoffice.metadata" -}}
{name: {{ .Release.Name | quote }}, labels: {{ include "postoffice.labels" . }}}
{{- end }}

{{/* Takes the YAML of an object and a patch. */}}
{{- define "postoffice.patched" -}}
{{- $object := fromYaml (index . 0) }}
{{- if $object.Error }}{{ fail $object.Error }}{{ end }}
{{- mergeOverwrite $object (deepCopy (index . 1)) | toYaml }}
{{- end }}
