{{- define "rove.labels" -}}
app.kubernetes.io/name: rove
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The value of cluster.peers. It is fixed, so that a pod with an empty disk cannot found a second cluster. */}}
{{- define "rove.peers" -}}
{{- $peers := list }}
{{- range $node := untilStep 1 (add1 .Values.nodes | int) 1 }}
{{- $host := printf "%s-%d.%s-peers.%s.svc" $.Release.Name $node $.Release.Name $.Release.Namespace }}
{{- $peers = append $peers (printf "{ node = %d, address = \"%s:7684\" }" $node $host) }}
{{- end -}}
[{{ join ", " $peers }}]
{{- end }}

{{/* What the pods of the nodes and of a restore share. It ends with the list of volumes. */}}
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

{{/* The same for their containers. It ends with the list of mounts. */}}
{{- define "rove.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion | toString) | quote }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
volumeMounts:
  - { name: data, mountPath: /var/lib/rove }
  - { name: shared, mountPath: /etc/rove, readOnly: true }
  {{- if .Values.backup.claim }}
  - { name: backups, mountPath: /backups }
  {{- end }}
{{- end }}

{{/* The claim for the data of a node. */}}
{{- define "rove.storage" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ . }}
{{- end }}
resources:
  requests:
    storage: {{ .Values.storage.size }}
{{- end }}

{{/* The variables of `env`. */}}
{{- define "rove.env" -}}
{{- range $name, $value := .Values.env }}
- name: {{ $name }}
  value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
{{- end }}
{{- end }}
