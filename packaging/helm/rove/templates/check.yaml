{{- /*
Kubernetes restarts and deletes pods without regard to the majority, so this job fails the upgrade
first. No node runs before or after a restore. Without access to the API server, as in
`helm template`, the number of pods is unknown.
*/}}
{{- $pods := dig "spec" "replicas" .Values.nodes (include "rove.installed" . | fromJson) | int }}
{{- if and $pods (not .Values.restore.url) (not .Values.repair) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-check
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # Ends a job whose image cannot be pulled, within Helm's default timeout of 5 minutes.
  activeDeadlineSeconds: 240
  # A day to read the log. `helm uninstall` leaves hooks behind.
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      restartPolicy: Never
      {{- include "rove.pod" . | nindent 6 }}
      containers:
        - name: check
          args:
            - health
            - --nodes={{ .Values.nodes | int }}
            {{- range $node := untilStep 1 (min $pods .Values.nodes | add1 | int) 1 }}
            - --at={{ $.Release.Name }}-{{ $node }}.{{ $.Release.Name }}-peers.{{ $.Release.Namespace }}.svc:7683
            {{- end }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { cpu: 500m, memory: 256Mi }
          {{- include "rove.container" . | nindent 10 }}
{{- end }}
