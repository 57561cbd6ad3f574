import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type SuiteOptions, test } from 'vitest'
import { zooKeeperJars } from '../zookeeper/real-ensemble.ts'

/** A program of others that tests run Rookery against. `kafka-compiled`: Apache Kafka, for a Java program of the test's own. */
export type PeerName =
  | 'bash'
  | 'zsh'
  | 'fish'
  | 'kcat'
  | 'chromium'
  | 'nginx'
  | 'openssl'
  | 'prlimit'
  | 'prometheus'
  | 'protoc'
  | 'seaweedfs'
  | 'helm'
  | 'shellcheck'
  | 'kafka'
  | 'kafka-compiled'
  | 'namespaces'
  | 'hosts'
  | 'apps'
  | 'all-apps'
  | 'zookeeper'

/** How to start a peer: `spawn(peer.command, [...peer.args, ...])`. */
export interface Peer {
  readonly command: string
  /** For Apache Kafka: the class path; the tool's main class comes next, `org.apache.kafka.tools.DumpLogSegments`. */
  readonly args: readonly string[]
}

/** A peer that can't be started here. */
export interface MissingPeer {
  readonly missing: string
  /** The command that brings it. */
  readonly remedy: string
}

/** Of Apache Kafka; another one for a comparison by hand, when scripts/kafka-jars.sh has brought it. */
const kafkaVersion = process.env.ROOKERY_KAFKA_VERSION ?? '4.4.0'

/** Where scripts/kafka-jars.sh puts them. */
export const kafkaJars = join(import.meta.dirname, `../../../node_modules/.cache/kafka-${kafkaVersion}`)

/** Output of scripts/build-apps.sh: one folder for each folder of test/apps. */
export const builtApps = join(import.meta.dirname, '../../../node_modules/.cache/apps')

/** Output of scripts/test-host.sh. */
export const hostImage = join(import.meta.dirname, '../../../node_modules/.cache/test-host/bookworm-2.tar')

/** A test's JVM spends most of its life on loading classes. These flags do not suit a benchmark. */
export const quickJvmFlags = [
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-XX:-UsePerfData',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]

/** Looks for a peer on this machine. */
export function findPeer(name: PeerName, jars = kafkaJars): Peer | MissingPeer {
  if (name === 'namespaces') return findNamespaces()
  if (name === 'hosts') return findHosts()
  if (name === 'zookeeper') return findZooKeeper()
  if (name === 'apps' || name === 'all-apps') return findApps(name)
  if (name === 'prlimit') return findPrlimit()
  if (name === 'protoc') return findProtoc()
  if (name === 'seaweedfs') return findInCache('seaweedfs', 'weed')
  if (name === 'nginx') return findNginx()
  if (name === 'helm') return findInCache('helm', 'helm')
  if (
    name === 'kcat' ||
    name === 'chromium' ||
    name === 'openssl' ||
    name === 'prometheus' ||
    name === 'shellcheck' ||
    name === 'bash' ||
    name === 'zsh' ||
    name === 'fish'
  ) {
    const versionArgument = { kcat: '-V', openssl: 'version' }[name as string] ?? '--version'
    if (starts(name, versionArgument)) return { command: name, args: [] }
    return { missing: name, remedy: `apt-get install ${name}` }
  }
  if (!existsSync(join(jars, '.complete'))) {
    return { missing: "Apache Kafka's tools", remedy: 'scripts/kafka-jars.sh' }
  }
  if (!starts('java', '-version')) return { missing: 'java', remedy: 'apt-get install default-jre-headless' }
  if (name === 'kafka-compiled' && !starts('javac', '-version')) {
    return { missing: 'the Java compiler', remedy: 'apt-get install default-jdk-headless' }
  }
  return { command: 'java', args: ['-Xmx256m', ...quickJvmFlags, '-cp', join(jars, '*')] }
}

/**
 * A `describe` of tests that need `name`. Where it is missing they are skipped, or fail: see `skipOrFail`.
 */
export function describeWithPeer(
  name: PeerName,
  title: string,
  body: (peer: Peer) => void,
  options: SuiteOptions = {},
): void {
  const found = findPeer(name)
  if ('command' in found) {
    describe(title, options, () => body(found))
    return
  }
  skipOrFail(title, `${found.missing} is not on this machine; \`${found.remedy}\` brings it`, options.tags)
}

/** Stands in for tests that can't run on this machine: one skipped test, or with ROOKERY_REQUIRE_PEERS=1 a failed one. */
export function skipOrFail(title: string, reason: string, tags: SuiteOptions['tags'] = []): void {
  test(title, { tags }, ({ skip }) => {
    if (process.env.ROOKERY_REQUIRE_PEERS === '1') throw new Error(reason)
    skip(reason)
  })
}

/** Runs a command with a network, mounts and processes of its own. All of them end with the command. */
function findNamespaces(): Peer | MissingPeer {
  const args = ['--net', '--mount', '--pid', '--kill-child', '--mount-proc']
  const { status } = spawnSync('unshare', [...args, 'sh', '-c', 'ip link set lo up && nft list ruleset'])
  if (status === 0) return { command: 'unshare', args }
  return { missing: 'root access to network namespaces', remedy: 'apt-get install iproute2 nftables' }
}

/** Namespaces in which machines boot with systemd, and ssh to reach them. */
function findHosts(): Peer | MissingPeer {
  if (!existsSync(hostImage)) return { missing: "the machines' disk", remedy: 'scripts/test-host.sh' }
  if (!starts('ssh', '-V')) return { missing: 'ssh', remedy: 'apt-get install openssh-client' }
  if (!/ cgroup2 rw/.test(readFileSync('/proc/self/mounts', 'utf8')))
    return { missing: 'a writable cgroup2', remedy: 'mount -t cgroup2 cgroup2 /sys/fs/cgroup' }
  return findNamespaces()
}

/** Its tests also look into /proc. */
function findPrlimit(): Peer | MissingPeer {
  if (existsSync('/proc/self/fd') && starts('prlimit', '--version')) return { command: 'prlimit', args: [] }
  return { missing: "Linux's prlimit", remedy: 'apt-get install util-linux' }
}

/** Debian keeps it in sbin, which is not on every user's PATH. */
function findNginx(): Peer | MissingPeer {
  const command = ['nginx', '/usr/sbin/nginx'].find((each) => starts(each, '-v'))
  return command === undefined ? { missing: 'nginx', remedy: 'apt-get install nginx' } : { command, args: [] }
}

/** Debian keeps the files of google/protobuf in a package of their own. */
function findProtoc(): Peer | MissingPeer {
  const { status } = spawnSync('protoc', ['--descriptor_set_out=/dev/null', 'google/protobuf/empty.proto'])
  if (status === 0) return { command: 'protoc', args: [] }
  return { missing: 'protoc', remedy: 'apt-get install protobuf-compiler libprotobuf-dev' }
}

/** A program that the script of the same name installs. */
function findInCache(name: string, program: string): Peer | MissingPeer {
  const command = join(import.meta.dirname, `../../../node_modules/.cache/${name}/bin/${program}`)
  return existsSync(command) ? { command, args: [] } : { missing: name, remedy: `scripts/${name}.sh` }
}

/** The tests in test/apps need their programs, kcat and Apache Kafka's tools. Returns the tools. `apps` are those of gate.txt. */
function findApps(which: 'apps' | 'all-apps'): Peer | MissingPeer {
  const sources = join(import.meta.dirname, '../../apps')
  const all = readdirSync(sources, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? entry.name : []))
  const names = which === 'apps' ? readFileSync(join(sources, 'gate.txt'), 'utf8').trim().split(/\s+/) : all
  const unbuilt = names.find((name) => !existsSync(join(builtApps, name, '.complete')))
  if (unbuilt !== undefined) return { missing: `the ${unbuilt} program`, remedy: 'scripts/build-apps.sh' }
  const kcat = findPeer('kcat')
  return 'missing' in kcat ? kcat : findPeer('kafka-compiled')
}

/** Kafka 3.9, the last release that includes ZooKeeper. */
function findZooKeeper(): Peer | MissingPeer {
  if (existsSync(join(zooKeeperJars, '.complete'))) return findPeer('kafka', zooKeeperJars)
  return { missing: 'ZooKeeper', remedy: 'scripts/kafka-jars.sh 3.9.1' }
}

function starts(command: string, argument: string): boolean {
  return spawnSync(command, [argument], { stdio: 'ignore' }).status === 0
}
