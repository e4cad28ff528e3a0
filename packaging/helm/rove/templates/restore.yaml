{{- if .Values.restore.url }}
{{- if dig "spec" "replicas" 0 (include "rove.installed" . | fromJson) }}
{{- fail "restore.url would stop all nodes. To replace their data, first delete the StatefulSet and its claims, as in docs/operating/containers.md" }}
{{- end }}
{{- $storage := dict "className" .Values.storage.className "size" (.Values.restore.size | default .Values.storage.size) }}
{{- $key := ternary "/etc/rove/backup.key" "/etc/rove-key/backup.key" (empty .Values.restore.keySecret) }}
# Node 1 takes this claim, because it has the name that the StatefulSet would give it.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ .Release.Name }}-1
  labels: {{- include "rove.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "rove.storage" $storage | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-restore
  annotations:
    # As a hook, the job is new for each attempt, and Helm fails if the job fails.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  # A retry continues the work. With the default of 6, a wrong URL would fail only after ten minutes.
  backoffLimit: 1
  template:
    spec:
      restartPolicy: Never
      {{- include "rove.pod" . | nindent 6 }}
      {{- include "rove.volumes" . | nindent 6 }}
        - name: data
          persistentVolumeClaim:
            claimName: data-{{ .Release.Name }}-1
        {{- with .Values.restore.keySecret }}
        - name: key
          secret:
            secretName: {{ . }}
            defaultMode: 288 # 0440
        {{- end }}
      containers:
        - name: restore
          args: {{ concat (list "restore" .Values.restore.url "--key" $key "--dir" "/var/lib/rove") (toStrings .Values.restore.args) | toJson }}
          env: {{- include "rove.env" . | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          {{- include "rove.container" . | nindent 10 }}
          {{- include "rove.mounts" . | nindent 10 }}
            {{- if .Values.restore.keySecret }}
            - { name: key, mountPath: /etc/rove-key, readOnly: true }
            {{- end }}
{{- end }}
