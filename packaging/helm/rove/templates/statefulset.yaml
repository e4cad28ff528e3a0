apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "rove.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ if .Values.restore.url }}0{{ else }}{{ .Values.nodes }}{{ end }}
  # The number in the name of a pod is its node_id.
  ordinals:
    start: 1
  # No node becomes ready without the others.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- if .Values.repair }}
    # A rolling update would stop a healthy node before it reaches the broken one.
    type: OnDelete
    rollingUpdate: null
    {{- else }}
    type: RollingUpdate
    # This is the default. OnDelete forbids it, and a server-side apply removes only what the chart has set.
    rollingUpdate: { partition: 0 }
    {{- end }}
  selector:
    matchLabels: {{- include "rove.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "rove.labels" . | nindent 8 }}
    spec:
      {{- include "rove.pod" . | nindent 6 }}
      {{- include "rove.volumes" . | nindent 6 }}
      {{- if .Values.spread }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "rove.labels" . | nindent 18 }}
      {{- end }}
      containers:
        - name: rove
          args: [serve, --init, --shared, /etc/rove]
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: ROVE_ADVERTISE
              value: "$(POD).{{ required "set domain: clients reach node N at RELEASE-N.DOMAIN" .Values.domain }}:{{ .Values.service.port }}"
            - name: ROVE_CLUSTER_PEERS
              value: {{ include "rove.peers" . | quote }}
            {{- include "rove.env" . | nindent 12 }}
          ports:
            - { name: https, containerPort: 7683, protocol: TCP }
            - { name: quic, containerPort: 7683, protocol: UDP }
            - { name: peers, containerPort: 7684, protocol: UDP }
          # Restarts a node with a stuck thread. A long recovery and a slow disk do not fail it.
          livenessProbe:
            exec:
              command: [rove-server, health, --live]
            periodSeconds: 15
            timeoutSeconds: 10
            failureThreshold: 4
          readinessProbe:
            exec:
              command: [rove-server, health]
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          {{- include "rove.container" . | nindent 10 }}
          {{- include "rove.mounts" . | nindent 10 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "rove.storage" (dict "className" .Values.storage.className "size" (include "rove.claimSize" .)) | nindent 8 }}
