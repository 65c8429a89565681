{{- /*
The volume has 2.5 times the data that the servers can hold: 1.25 for a restore point, 1 to sort a collection
that has all of the data, and a tenth that dsctl leaves free. jobs.storage is absent after --reuse-values.
*/ -}}
{{- $server := .Values.server.storage -}}
{{- $gibPerUnit := get (dict "M" 0.001 "G" 1 "T" 1024) (regexFind "[MGT]" $server.size) -}}
{{- $data := divf (mulf (regexFind "^[0-9.]+" $server.size) $gibPerUnit .Values.servers) .Values.replicationFactor -}}
{{- $storage := dict "size" (printf "%dGi" (mulf $data 2.5 | ceil | int)) "className" $server.className -}}
{{- $storage = mergeOverwrite $storage ((.Values.jobs).storage | default dict) -}}
{{- $env := dict "TMPDIR" "/scratch" -}}
{{- with (.Values.archive).url }}{{ $_ := set $env "DS_ARCHIVE" . }}{{ end -}}
{{- $pod := include "ds.jobPod" (dict "root" . "component" "tools" "args" (list "kubernetes" "idle") "env" $env) | fromYaml -}}
{{- $container := first $pod.spec.containers -}}
{{- $claim := dict "spec" (include "ds.claimSpec" $storage | fromYaml) -}}
{{- $volumes := append $pod.spec.volumes (dict "name" "dsctl-scratch" "ephemeral" (dict "volumeClaimTemplate" $claim)) -}}
{{- $mounts := append $container.volumeMounts (dict "name" "dsctl-scratch" "mountPath" "/scratch") -}}
{{- /* The pod reaches the archive as the routers do: with their volumes, account and variables. */ -}}
{{- $_ := set $pod.spec "volumes" (concat $volumes (.Values.router.extraVolumes | default list)) -}}
{{- $_ = set $container "volumeMounts" (concat $mounts (.Values.router.extraVolumeMounts | default list)) -}}
{{- $_ = set $pod.spec "serviceAccountName" (printf "%s-store" (include "ds.fullname" .)) -}}
{{- with (.Values.archive).existingSecret -}}
  {{- $_ = set $container "envFrom" (list (dict "secretRef" (dict "name" .))) -}}
{{- end -}}
# Never scheduled: it is the template of a pod in which dsctl has temporary space for the whole store.
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "ds.metadata" (list . "tools") | nindent 2 }}
  annotations: {argocd.argoproj.io/sync-wave: "1"}
spec:
  suspend: true
  schedule: "@yearly"
  jobTemplate:
    spec:
      backoffLimit: 0
      template: {{- toYaml $pod | nindent 8 }}
