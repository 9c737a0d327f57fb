image:
  repository: localhost/leasecache
  # The version of the chart if empty.
  tag: ""
  pullSecrets: []

# Three nodes survive the loss of one, five that of two.
replicas: 3

# The secret with ca.crt, and tls.crt and tls.key of a node. RELEASE-tls if empty.
tlsSecret: ""

# --memory and --max-connections. The memory limit of the container follows from both.
memoryMiB: 1024
maxConnections: 10000

# A request. There is no limit, because a throttled node delays all its clients.
cpu: 1

# --drain-timeout. Kubernetes waits ten seconds longer.
drainSeconds: 30

# For the data directory. A node that stops saves the values that no other takes: up to memoryMiB.
storage:
  size: 2Gi
  # The cluster's default if empty.
  className: ""

# More flags of leasecached, such as --lease-only=product:
extraArgs: []

podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/scheme: https
  prometheus.io/port: "11214"

nodeSelector: {}
tolerations: []
# If empty, pods prefer different machines.
affinity: {}
