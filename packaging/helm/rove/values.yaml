image:
  # The image of `make package`, in a registry that your cluster can reach.
  repository: rove
  # If empty: the version of the chart's app.
  tag: ""
  pullSecrets: []

# After you raise this, run `rove-server cluster add` for each new node. Before you lower it, run
# `rove-server cluster remove` for each of the highest nodes.
nodes: 3

# An upgrade fails unless all nodes are ready. This skips that check, and Kubernetes then updates a
# pod only when you delete it. Switch it off again after the repair.
repair: false

# Clients reach node N at RELEASE-N.DOMAIN. Point each name to the address of the service RELEASE-N.
domain: ""

# The secret with the files of `rove-server pki shared`.
sharedSecret: rove-shared

service:
  type: LoadBalancer
  port: 7683
  annotations: {}

storage:
  # A change does not resize existing claims. docs/operating/containers.md has the steps.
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
  # Further arguments of `rove-server restore`, such as [--secrets-file, /etc/rove/s3.toml] or [--at, TIME].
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
