/** The files of one machine. Their paths are relative, so a node runs wherever its folder is copied. */
import { addressText, isLoopback } from '../../base/index.ts'
import { type ClusterPlan, type Machine, voterAddresses } from './cluster-plan.ts'

export const startCommand = 'rookery start --config node.properties --users-file users.txt'

/** All files but the certificates, by name. */
export function machineFiles(plan: ClusterPlan, machine: Machine): Record<string, string> {
  const { admin, node } = plan.passwords
  return {
    'node.properties': nodeProperties(plan, machine),
    'users.txt': `# The first users. They are created only in a cluster that has never had one.\nadmin=${admin}\nnode=${node}\n`,
    'rookery.service': unit,
    'install.sh': installScript,
  }
}

export function nodeProperties(plan: ClusterPlan, { nodeId, host, isVoter }: Machine): string {
  const { clusterId, port, httpPort, passwords } = plan
  const voters = voterAddresses(plan)
  // A machine's own name may resolve to loopback there, or to an address behind NAT. So a node listens on every address.
  const bound = isLoopback(host) ? host : ''
  const listenersAt = (name: string) =>
    `SASL_SSL://${addressText({ host: name, port })}${isVoter ? `,CONTROLLER://${addressText({ host: name, port: port + 1 })}` : ''}`
  const login = `org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  username="node" password="${passwords.node}";`
  return `# Node ${nodeId} on ${host}. Run its commands in this folder, because the paths are relative.
cluster.id=${clusterId}
node.id=${nodeId}
process.roles=${isVoter ? 'broker,controller' : 'broker'}
log.dirs=data
# With this file, a node whose volume is not mounted yet forms no empty cluster.
node.mark.file=has-run

# Clients and the other nodes connect to the advertised addresses.
listeners=${listenersAt(bound)}
advertised.listeners=${listenersAt(host)}
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=${voters.join()}

# The replicas of a new topic, and how many must be in sync for acks=all.
default.replication.factor=${voters.length}
min.insync.replicas=${Math.min(2, voters.length)}

# TLS. A running node reloads these files when they change.
listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL
ssl.keystore.type=PEM
ssl.keystore.location=node.pem
ssl.truststore.type=PEM
ssl.truststore.location=ca.pem

# Clients log in, and may do only what an ACL allows. The log names who changes what, in the part "audit".
sasl.enabled.mechanisms=SCRAM-SHA-512
connections.close.deleted.users=true
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:node

# The nodes log in to each other as the user "node".
security.inter.broker.protocol=SASL_SSL
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=${login}
sasl.mechanism.controller.protocol=SCRAM-SHA-512
listener.name.controller.scram-sha-512.sasl.jaas.config=${login}

# Health, metrics and the console. This port has no TLS, so open the console through a tunnel.
http.host=${bound || '::'}
http.port=${httpPort}
http.password=${passwords.console}
http.metrics.password=${passwords.metrics}
`
}

const unit = `[Unit]
Description=Rookery
Wants=network-online.target
After=network-online.target

[Service]
ExecStart=/usr/bin/env ${startCommand}
User=rookery
StateDirectory=rookery
StateDirectoryMode=0700
UMask=0077
WorkingDirectory=/var/lib/rookery
# A preloaded agent starts libuv's pool before Rookery can size it. 064 means 64 threads in that case only.
Environment=UV_THREADPOOL_SIZE=064
LimitNOFILE=100000
Restart=on-failure
RestartSec=5
# Exit code 2 means invalid settings, which a restart doesn't fix.
RestartPreventExitStatus=2
TimeoutStopSec=120
NoNewPrivileges=true
ProtectSystem=strict
ProtectHome=true
PrivateTmp=true

[Install]
WantedBy=multi-user.target
`

const installScript = `#!/bin/sh
# Installs this node in /var/lib/rookery, and starts it with systemd. Run it as root.
# A later run installs a renewed certificate. It replaces no other file, and restarts nothing.
set -eu
cd "$(dirname "$0")"
home=/var/lib/rookery
unit=/etc/systemd/system/rookery.service

fail() { echo "$1. Nothing was changed" >&2; exit 1; }
identity() { grep -E '^(cluster|node)\\.id=' "$1" | tr -d '\\r ' | sort; }
# usage: add FILE TARGET OPTION...
add() {
  file=$1 target=$2
  shift 2
  if [ ! -e "$target" ]; then install "$@" "$file" "$target"
  elif ! cmp -s "$file" "$target"; then echo "Kept $target, which differs from this folder's $file" >&2
  fi
}

[ "$(id -u)" = 0 ] || fail 'Run this as root'
[ -d /run/systemd/system ] || fail 'systemd is not running. Run this in the folder instead: ${startCommand}'
env PATH=/usr/local/bin:/usr/bin:/bin rookery --version >/dev/null || fail 'Install node and the rookery command in /usr/local/bin or /usr/bin'
if [ -e "$home/node.properties" ]; then
  [ "$(identity node.properties)" = "$(identity "$home/node.properties")" ] || fail "$home belongs to another node"
elif [ -e "$unit" ] || ls -A "$home" 2>/dev/null | grep -qvx 'lost+found'; then
  fail "$home or $unit is in use"
elif [ -e data ]; then
  fail "This node has run in this folder. Stop it, move the whole folder to $home, and run this script there"
fi

id rookery >/dev/null 2>&1 || useradd --system --shell /usr/sbin/nologin rookery
install -d -o rookery -m 700 "$home"
[ -e "$unit" ] || chown -R rookery "$home"
for name in node.properties users.txt ca.pem; do add "$name" "$home/$name" -o rookery -m 600; done
install -o rookery -m 600 node.pem "$home/node.pem.new"
mv "$home/node.pem.new" "$home/node.pem"
add rookery.service "$unit" -m 644
systemctl enable --now rookery
echo "The node runs in $home. Its log: journalctl --unit rookery"
`
