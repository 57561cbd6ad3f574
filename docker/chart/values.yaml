# The controllers, `tls` and `logins` are fixed at the install: nodes that disagree on them can't reach each other.

# The names of all objects begin with the release's name. As a dependency of another chart, set one of these at the install:
# the names then begin with RELEASE-nameOverride, or with fullnameOverride. They can't change later.
nameOverride: ""
fullnameOverride: ""

# With a new tag for each version.
image: rookery
# For an image without a tag Kubernetes' default is Always, which fails for one that was loaded onto the node.
imagePullPolicy: IfNotPresent
imagePullSecrets: []

brokers:
  # Drain the last brokers before you lower it. A single node also needs `controllers.count: 1`.
  count: 3
  # To raise it later, follow docs/runbooks/enlarge-volumes.md.
  storage: 20Gi
  # No limits: throttling delays heartbeats, and the page cache counts as the container's memory.
  resources:
    requests: { cpu: 500m, memory: 1Gi }

# Fits each node's memory budget to its `resources.requests.memory`. Otherwise a pod without a memory limit plans with the memory of
# its whole machine, and may be evicted before any alert. Turn it on at the install, and later only as docs/reference/memory.md says.
fitMemoryToRequest: false

controllers:
  # The voters of the quorum: 1, 3 or 5.
  count: 3
  # If false, the first brokers are the controllers, and `storage` and `resources` don't apply.
  separate: false
  storage: 2Gi
  resources:
    requests: { cpu: 250m, memory: 512Mi }

# Empty is the cluster's default class.
storageClass: ""

# Spreads the pods over zones, and makes a pod's zone its broker.rack. Needs Kubernetes 1.35, which tells a pod its zone.
zones: false

# Further settings of all nodes, such as `log.retention.hours: 24`. In a value, Kubernetes expands $(NAME), and turns $$ into $.
settings: {}

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. A renewed certificate needs no restart.
  # With names that begin with NAME, it must name NAME-bootstrap.NAMESPACE.svc, the external hosts, and *.NAME.NAMESPACE.svc, or with
  # separate controllers *.NAME-broker.NAMESPACE.svc and *.NAME-controller.NAMESPACE.svc.
  secret: ""

logins:
  # A Secret with admin-password and node-password, for the super users `admin` and `node`. Turns on SCRAM-SHA-512 and ACLs.
  # Commands in a pod log in as `admin`. Use passwords without double quotes, backslashes, commas and white space.
  # The users are created once, so a password that changes only in the Secret locks the pods out.
  secret: ""
  # The pods log in as the first of these users, and accept all. The Secret needs NAME-password for each.
  # docs/reference/deployment.md says how to change the nodes' password with this.
  nodeUsers: [node]

# Only the nodes reach the controllers' port. It needs a network plugin that enforces policies.
networkPolicy:
  enabled: false
  # Who else reaches port 9092 and the schema registry, and who reaches port 9644, as in a policy's `from`.
  # Empty is everybody. `external` stays open to all.
  clients: []
  monitoring: []

# Clients outside of Kubernetes. Each broker gets a Service of its own. {id} stands for its node id.
external:
  # LoadBalancer or NodePort. Empty is off.
  type: ""
  # The name under which clients reach a broker, such as kafka-{id}.example.com.
  host: ""
  # With NodePort, the port of the first broker, such as 30094. The others follow.
  port: 9094
  # The ports that your cluster allows for NodePort.
  nodePortRange: 30000-32767
  annotations: {}

tiering:
  # The store of tiered topics, such as s3://my-bucket/rookery. Empty is off.
  url: ""
  endpoint: ""
  region: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, unless the service account has a role.
  secret: ""

console:
  # A Secret with the key `password`. Turns on the console on port 9644 of the Service NAME-console, and guards /metrics.
  secret: ""

metrics:
  # A Secret with the key `password`, which opens /metrics but not the console. The PodMonitor then uses this one.
  secret: ""

# Runs `rookery quorum rescue` at the next start of some pods. See docs/runbooks/lost-majority.md.
rescue:
  pods: []
  # Such as --execute. Without it, the pod's log only shows the plan.
  options: ""
  # The output of `date +%s`. A pod runs the command once for each time, and only within an hour of it.
  time: 0

# For the Prometheus Operator.
podMonitor:
  enabled: false
  # The labels that your Prometheus's podMonitorSelector asks for.
  labels: {}

serviceAccountName: ""
nodeSelector: {}
tolerations: []

# OpenShift assigns the three ids itself: set them to "" there.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise every start walks through all files of the volume.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
