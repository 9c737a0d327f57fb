image:
  repository: localhost/leasecache
  # Defaults to the version of the chart.
  tag: ""
  pullSecrets: []

# Three nodes survive the loss of one, and five survive the loss of two.
replicas: 3

# Spread the pods over zones, and pass each its label topology.kubernetes.io/zone as --zone.
zones: false

# RollingUpdate, or OnDelete to replace each pod yourself.
updateStrategy: RollingUpdate

# The secret with ca.crt, and tls.crt and tls.key of a node. Defaults to RELEASE-tls.
tlsSecret: ""

# --memory and --max-connections. The memory limit of the container follows from both.
memoryMiB: 1024
maxConnections: 10000

# The CPU request. There is no limit, because a throttled node delays all its clients.
cpu: 1

# --drain-timeout. Kubernetes waits ten seconds longer before it kills a node.
drainSeconds: 30

# For the data directory. A stopping node saves up to memoryMiB of values here if no other node takes them over.
storage:
  size: 2Gi
  # Defaults to the cluster's default storage class.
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

# Followers run if there is a mapping: --set-file follower.mapping=shop.toml
follower:
  mapping: ""
  # The primary, without a password, in one of these. The second is for MariaDB too: user@tcp(host:3306)/database
  postgres: ""
  mysql: ""
  # The secret with the variables PGPASSWORD or MYSQL_PWD, and LEASECTL_TOKEN. Defaults to RELEASE-follower.
  secret: ""
  # A secret whose ca.crt is the authority of the database's certificate. It becomes SSL_CERT_FILE, which sslmode=verify-full
  # and MySQL's tls=true use.
  databaseCASecret: ""
  replicas: 2
  # More flags of leasectl follow run, such as --fence or --bound=30s
  extraArgs: []
