image:
  # The image of `make package`, in a registry that your cluster can reach.
  repository: rove
  # If empty: the version of the chart's app.
  tag: ""
  pullSecrets: []

# To change this later, also run `rove-server cluster add` or `cluster remove`.
nodes: 3

# Clients reach node N at RELEASE-N.DOMAIN. Point each name to the address of the service RELEASE-N.
domain: ""

# The secret with the files of `rove-server pki shared`.
sharedSecret: rove-shared

service:
  type: LoadBalancer
  port: 7683
  annotations: {}

storage:
  size: 20Gi
  # If empty: the default class of the cluster.
  className: ""

backup:
  # An existing claim, which all nodes mount at /backups. It needs ReadWriteMany. A bucket needs none.
  claim: ""

restore:
  # If set, no node runs, and a job restores the newest of these backups into the volume of node 1.
  url: ""
  # A secret with backup.key, which only the job mounts. If empty, sharedSecret must have this file.
  keySecret: ""
  # The size of the volume of node 1, which gets the whole history. If empty: storage.size.
  size: ""
  # Further arguments of `rove-server restore`, such as [--secrets-file, /etc/rove/s3.toml].
  args: []

# Whether each node needs its own machine. Switch this off only for trials.
spread: true

# Further settings, such as ROVE_LOG_FORMAT: json. An outgoing proxy needs
# ROVE_PROXY_URL, and ROVE_PROXY_PASSWORD_FILE: /etc/rove/proxy-password for a file of the secret.
env: {}

resources:
  requests:
    cpu: 500m
    memory: 1Gi
