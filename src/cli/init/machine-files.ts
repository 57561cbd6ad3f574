/** The files of one machine. Their paths are relative, so a node runs wherever its directory is copied. */
import { addressText, isLoopback, suggested } from '../../foundation/base/index.ts'
import { type ClusterPlan, type Machine, planFormat, voterAddresses } from './cluster-plan.ts'
import { type Entry, entriesOf, linesOf } from './properties-text.ts'
import { minNotifySystemd, nodeHome, startArguments, unitPath, unitText } from './unit.ts'

export const generationKey = 'node.generation'
export const startCommand = `rookery ${startArguments}`

/** All files but the certificates, by name. */
export function machineFiles(plan: ClusterPlan, machine: Machine): Record<string, string> {
  const { admin, node } = plan.passwords
  return {
    'node.properties': nodeProperties(plan, machine),
    'users.txt': `# The first users. They are created only in a cluster that has never had one.\nadmin=${admin}\nnode=${node}\n`,
    'rookery.service': scriptUnit,
    'install.sh': installScript(plan),
  }
}

export function nodeProperties(plan: ClusterPlan, { nodeId, host, isVoter, generation }: Machine): string {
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
${generation ? `${generationKey}=${generation}\n` : ''}process.roles=${isVoter ? 'broker,controller' : 'broker'}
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

export const sharedSettings = `# Settings for all nodes, such as log.retention.hours=720. After a change, run rookery deploy.
# A line at the end of a machine's node.properties wins over these. install.sh does not read this file.
`

/** The keys of `nodeProperties`, in their order. */
function generatedKeys(): string[] {
  const passwords = { admin: '', node: '', console: '', metrics: '' }
  const plan: ClusterPlan = { format: planFormat, clusterId: '', port: 0, httpPort: 0, passwords, machines: [] }
  return entriesOf(nodeProperties(plan, { nodeId: 0, host: '', isVoter: false, generation: 1 })).map(({ key }) => key)
}

/**
 * Tells the lines of `nodeProperties`, which may have been edited, from those that the operator has added. `generatedEnd` is
 * the index of the line after the last generated one. Before it, a setting was added if its key is another or comes again.
 */
export function splitNodeProperties(text: string): { readonly generatedEnd: number; readonly added: readonly Entry[] } {
  const [keys, entries] = [generatedKeys(), entriesOf(text)]
  const generated = keys.flatMap((key) => entries.find((entry) => entry.key === key) ?? [])
  const generatedEnd = generated.at(-1)?.end ?? linesOf(text).length
  return { generatedEnd, added: entries.filter((entry) => entry.start >= generatedEnd || !generated.includes(entry)) }
}

/** npm may install any release under this unit. One without --check doesn't tell systemd that it has started. */
const notifyingCommand = `/bin/sh -c 'help=$$(rookery start --help) || exit; echo "$$help" | grep -q -e --check || systemd-notify --ready; exec ${startCommand}'`

export const scriptUnit = unitText({ command: notifyingCommand, notifies: true, directories: [`${nodeHome}/data`] })

const installScript = ({ httpPort }: ClusterPlan) => `#!/bin/sh
# Installs this node in /var/lib/rookery, and starts it with systemd. Run it as root.
# A later run installs a renewed certificate. It replaces no other file, and restarts nothing.
set -eu
cd "$(dirname "$0")"
home=${nodeHome}
unit=${unitPath}

fail() { echo "$1. Nothing was changed" >&2; exit 1; }
start_failed() { journalctl --quiet --unit rookery --lines 15 --output cat >&2; echo "$1. Its log: journalctl --unit rookery" >&2; exit 1; }
property() { systemctl show --property "$1" rookery | cut -d = -f 2; }
identity() { grep -E '^ *(cluster|node)\\.id *=' "$1" | tr -d '\\r ' | sort; }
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
# A host of rookery deploy has Node only beside the command.
env PATH="/usr/local/bin:/usr/bin:/bin:$(dirname "$(readlink -f /usr/local/bin/rookery)")" node -e '
  const { validTo } = new (require("crypto").X509Certificate)(require("fs").readFileSync("node.pem"))
  process.exit(Date.parse(validTo) > Date.now() ? 0 : 1)' ||
  fail 'The certificate in node.pem has expired, or is damaged. Run rookery init --renew, and copy this folder again'
if [ -e "$home/node.properties" ]; then
  [ "$(identity node.properties)" = "$(identity "$home/node.properties")" ] || fail "$home belongs to another node"
elif [ -e "$unit" ] || ls -A "$home" 2>/dev/null | grep -qvx 'lost+found'; then
  fail "$home or $unit is in use"
elif [ -e data ]; then
  fail "This node has run in this folder. Stop it, move the whole folder to $home, and run this script there"
fi

id rookery >/dev/null 2>&1 || useradd --system --shell /usr/sbin/nologin $(getent group rookery >/dev/null && echo --gid rookery) rookery
install -d -o rookery -m 700 "$home"
[ -e "$unit" ] || chown -R rookery "$home"
for name in node.properties users.txt ca.pem; do add "$name" "$home/$name" -o rookery -m 600; done
install -o rookery -m 600 node.pem "$home/node.pem.new"
mv "$home/node.pem.new" "$home/node.pem"
if [ ! -e "$unit" ] && [ "$(systemctl --version | grep -o '[0-9]\\+' | head -1)" -lt ${minNotifySystemd} ]; then
  # This systemd could miss the node's report that it has started.
  (umask 022; grep -v '^Type=notify' rookery.service >"$unit")
else add rookery.service "$unit" -m 644
fi
systemctl enable rookery
systemctl start rookery || start_failed 'The node has not started'
# With an older unit or release, systemctl returns before the node has read its settings.
pid=$(property MainPID)
for attempt in 1 2 3; do
  if env PATH=/usr/local/bin:/usr/bin:/bin ${suggested`rookery health --http-port ${httpPort} --wait 1`} >/dev/null 2>&1; then break; fi
done
[ "$pid" != 0 ] && [ "$pid" = "$(property MainPID)" ] || start_failed 'The node has not started'
echo "The node runs in $home. Its log: journalctl --unit rookery"
`
