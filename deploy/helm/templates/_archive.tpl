{{/*
The router's settings for the value archive, as YAML. The leader runs the archiver, so it needs no pod of its own.
The value is absent after an upgrade with --reuse-values.
*/}}
{{- define "ds.archiveSettings" -}}
{{- with .Values.archive }}{{ if .url -}}
{{- if not (or (hasPrefix "s3://" .url) $.Values.router.extraVolumeMounts) -}}
  {{- fail "archive.url is a directory, so all routers must share it: add a ReadWriteMany claim to router.extraVolumes and router.extraVolumeMounts" -}}
{{- end -}}
archive: {{ quote .url }}
{{- if and (hasKey . "keep") (ne (toString .keep) "") }}
archive-keep: {{ quote .keep }}
{{- end }}
{{- end }}{{ end -}}
{{- end }}
