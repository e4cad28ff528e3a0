{{- define "rove.labels" -}}
app.kubernetes.io/name: rove
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The StatefulSet before this upgrade, as JSON. It is empty if there is none, and in `helm template`. */}}
{{- define "rove.installed" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | toJson }}
{{- end }}

{{/* The size of new claims. A StatefulSet keeps its first one, because Kubernetes refuses a change. */}}
{{- define "rove.claimSize" -}}
{{- with dig "spec" "volumeClaimTemplates" list (include "rove.installed" . | fromJson) -}}
{{ (first .).spec.resources.requests.storage }}
{{- else -}}
{{ .Values.storage.size }}
{{- end }}
{{- end }}

{{/* The value of cluster.peers. */}}
{{- define "rove.peers" -}}
{{- $peers := list }}
{{- range $node := untilStep 1 (add1 .Values.nodes | int) 1 }}
{{- $host := printf "%s-%d.%s-peers.%s.svc" $.Release.Name $node $.Release.Name $.Release.Namespace }}
{{- $peers = append $peers (printf "{ node = %d, address = \"%s:7684\" }" $node $host) }}
{{- end -}}
[{{ join ", " $peers }}]
{{- end }}

{{/* The settings of every pod. */}}
{{- define "rove.pod" -}}
automountServiceAccountToken: false
# The variables for services named rove would look like settings.
enableServiceLinks: false
terminationGracePeriodSeconds: 60
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 7683
  runAsGroup: 7683
  fsGroup: 7683
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- end }}

{{/* The volumes of the nodes and of a restore. The caller may continue the list. */}}
{{- define "rove.volumes" -}}
volumes:
  - name: shared
    secret:
      secretName: {{ .Values.sharedSecret }}
      defaultMode: 288 # 0440
  {{- with .Values.backup.claim }}
  - name: backups
    persistentVolumeClaim:
      claimName: {{ . }}
  {{- end }}
{{- end }}

{{/* The settings of every container. */}}
{{- define "rove.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion | toString) | quote }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* The mounts of these volumes. The caller may continue the list. */}}
{{- define "rove.mounts" -}}
volumeMounts:
  - { name: data, mountPath: /var/lib/rove }
  - { name: shared, mountPath: /etc/rove, readOnly: true }
  {{- if .Values.backup.claim }}
  - { name: backups, mountPath: /backups }
  {{- end }}
{{- end }}

{{/* The claim for the data of a node. It takes className and size. */}}
{{- define "rove.storage" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ . }}
{{- end }}
resources:
  requests:
    storage: {{ .size }}
{{- end }}

{{/* The variables of `env`. */}}
{{- define "rove.env" -}}
{{- range $name, $value := .Values.env }}
- name: {{ $name }}
  value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
{{- end }}
{{- end }}
