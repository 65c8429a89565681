{{- /*
Every store is created with the default three servers and two replicas, and the hooks resize it. So the routers
do not restart when `servers` changes.
*/ -}}
{{- $settings := dict "routers" (include "ds.routerList" (list . ":7500")) "servers" ":7400" "clients" ":6379" -}}
{{- $_ := set $settings "requirepass-file" "/secret/password" -}}
{{- $ports := merge (dict "servers" 7400 "routers" 7500) (include "ds.clientPorts" . | fromYaml) -}}
{{- if .Values.tls.existingSecret -}}
  {{- $settings = merge $settings (dict "tls-port" ":6380" "tls-cert-file" "/secret/tls.crt" "tls-key-file" "/secret/tls.key") -}}
  {{- /* dsctl in the pod keeps its default address. */ -}}
  {{- if not .Values.tls.plaintext }}{{ $_ = set $settings "clients" "127.0.0.1:6379" }}{{ end -}}
{{- end -}}
{{- if .Values.sentinel.enabled -}}
  {{- $settings = merge $settings (dict "sentinel" ":26379" "sentinel-name" .Values.sentinel.masterName) -}}
  {{- with .Values.sentinel.otherSite }}{{ $_ = set $settings "other-site" . }}{{ end -}}
  {{- $_ = set $ports "sentinel" 26379 -}}
{{- end -}}
{{- $settings = merge $settings (include "ds.archiveSettings" . | fromYaml) -}}
{{- $custom := .Values.router.settings | default dict -}}
{{- if and (hasKey $custom "tls-ca-cert-file") (not (has (get $custom "tls-auth-clients") (list "optional" "no"))) -}}
  {{- fail "router.settings.tls-ca-cert-file would lock out the hooks and backups, which have no client certificate: set tls-auth-clients to optional" -}}
{{- end -}}
{{- if and (or .Values.sentinel.enabled $custom.cluster) (not $custom.announce) -}}
  {{- $_ = set $settings "announce" (include "ds.routerList" (list . (printf ".%s.svc" .Release.Namespace))) -}}
{{- end -}}
{{- $survivor := .Values.recoverFrom | default "" | trunc -1 -}}
{{- if $survivor -}}
  {{- $settings = merge (dict "routers" "" "alone" "true" "adopt" "true") (omit $settings "routers") -}}
{{- else if eq (toString $custom.alone) "true" -}}
  {{- fail "router.settings.alone would apply to all three routers: set recoverFrom to the pod that survives" -}}
{{- end -}}
{{- /* Not /readyz, which fails on all routers at once when servers are down or full. */ -}}
{{ include "ds.statefulSet" (dict "root" . "component" "router" "replicas" 3 "only" $survivor "readiness" "/serving" "ports" $ports "settings" $settings) }}
{{- range $n := until 3 }}
---
# Each router has a virtual IP, which outlives its pod. DNS would return a replaced pod's old address for 30 s.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ds.fullname" $ }}-router-{{ $n }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ds.labels" (list $ "router-address") | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "ds.selector" (list $ "router") | nindent 4 }}
    apps.kubernetes.io/pod-index: "{{ $n }}"
  ports:
    {{- range $name, $port := $ports }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
{{- end }}
