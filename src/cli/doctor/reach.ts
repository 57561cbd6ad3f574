import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import {
  type Address,
  advertisedErrorText,
  advisedErrorText,
  BrokerConnection,
  type Cluster,
  connectionErrorText,
  parseBootstrapServers,
  SecurityError,
} from '../../client/engine/index.ts'
import { addressText, isLoopback } from '../../foundation/base/index.ts'
import { type LookUp, type Network, realResolver } from '../../foundation/platform/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import type { Target } from '../connection/client-settings.ts'
import { connectionFlags } from '../terminal/error-report.ts'
import { type DoctorFinding, fail, ok, warn } from './finding.ts'
import { expiryFindings, securityFindings } from './security.ts'

/** Result of resolving an address and connecting to it. */
interface Reached {
  readonly address: Address
  readonly ips: readonly string[]
  readonly lookUpMs: number
  readonly certificate: X509Certificate | undefined
  /** Undefined when a broker answers. */
  readonly error: unknown
  readonly clusterId: string | null
}

/** A longer wait tells nothing more. */
const maxConnectMs = 5000
const slowLookUpMs = 1000

/** Each address that was given on the command line. */
export async function checkBootstrap(target: Target, timeoutMs: number): Promise<readonly DoctorFinding[]> {
  const findings: DoctorFinding[] = []
  const all = await Promise.all(
    parseBootstrapServers(target.bootstrapServers).map((address) => reach(address, target, timeoutMs)),
  )
  // In a cluster, a plain `rookery start` would begin another one.
  const isCluster = all.length > 1
  for (const reached of all) {
    const name = addressText(reached.address)
    if (reached.error === undefined) {
      findings.push(
        ok('bootstrap', `${name} is a broker${ipsText(reached)}`),
        ...securityFindings(name, target, undefined),
      )
    } else if (reached.error instanceof SecurityError) {
      findings.push(
        ok('address', `${name} accepts connections${ipsText(reached)}`),
        ...securityFindings(name, target, reached.error),
      )
    } else {
      findings.push(
        fail(
          'bootstrap',
          isCluster ? connectionErrorText(reached.error) : advisedErrorText(reached.error, connectionFlags),
          `Is the broker running, and does it listen on ${name}?${isCluster ? ' A node serves clients only once it has joined the quorum' : ''}`,
        ),
      )
    }
  }
  return findings
}

/**
 * Each address that brokers tell clients to use (`advertised.listeners`): after its first answer a client talks to those, and
 * not to the address that it was given.
 */
export async function checkAdvertised(
  cluster: Cluster,
  target: Target,
  timeoutMs: number,
  hasQuorum: boolean,
): Promise<readonly DoctorFinding[]> {
  const { clusterId, brokers } = await cluster.refresh([])
  const bootstrap = parseBootstrapServers(target.bootstrapServers)
  const protocol = `${target.security?.login ? 'SASL_' : ''}${target.security?.tls ? 'SSL' : 'PLAINTEXT'}`
  const isRemote = !(await Promise.all(bootstrap.map(({ host }) => isThisMachine(host)))).includes(true)
  // Only then is it certain that the broker runs, and that the bootstrap address is its own.
  const isOnlyBroker = brokers.length === 1 && bootstrap.length === 1
  const all = await Promise.all(brokers.map(({ host, port }) => reach({ host, port }, target, timeoutMs)))
  const certificates = new Map(
    all.flatMap(({ certificate }, i) => (certificate ? [[brokers[i]!.nodeId, certificate]] : [])),
  )
  const findings = brokers.map(({ nodeId, host, port }, i) => {
    const name = addressText({ host, port })
    const reached = all[i]!
    const broker = `Broker ${nodeId} advertises ${name}`
    const setting = isOnlyBroker
      ? `set advertised.listeners=${protocol}://${addressText(bootstrap[0]!)} on broker ${nodeId}`
      : `set advertised.listeners on broker ${nodeId} to an address at which clients reach it`
    const isLocal = isLoopback(host) || reached.ips.some(isLoopback)
    if (isUnspecified(host))
      return fail('reach', `${broker}, which is a wildcard address that clients cannot connect to`, setting)
    const isSame = reached.error === undefined && reached.clusterId === clusterId
    if (isLocal && isRemote) {
      if (isSame) {
        const message = `${broker}, which is reachable only from the broker's own machine`
        return warn('reach', message, `For clients on other machines, ${setting}`)
      }
      const message = `${broker}, which resolves to this machine instead of the broker's`
      return fail('reach', message, `The address must be one that clients can reach: ${setting}`)
    }
    if (reached.error instanceof SecurityError)
      return fail(reached.error.step, `${broker}. ${reached.error.reason}`, reached.error.advice)
    if (reached.error !== undefined) {
      const ifRunning = hasQuorum ? setting : 'it waits for the quorum before it serves clients'
      const advice = isOnlyBroker
        ? adviceFor(reached, isLocal, setting)
        : `Start the broker. If it is running, ${ifRunning}`
      return fail('reach', `${broker}, ${advertisedErrorText(reached.error)}`, advice)
    }
    if (isSame) return ok('reach', `${broker}${ipsText(reached)}: reachable`)
    const message = `${broker}, but a broker of another cluster (${reached.clusterId}) responds there`
    return fail('reach', message, `Two brokers advertise one address; ${setting}`)
  })
  return [...findings, ...lookUpFindings(all), ...expiryFindings(certificates, target)]
}

function lookUpFindings(all: readonly Reached[]): DoctorFinding[] {
  const slowest = all.toSorted((a, b) => b.lookUpMs - a.lookUpMs)[0]
  if (slowest === undefined || slowest.lookUpMs < slowLookUpMs) return []
  const message = `A DNS look-up of ${slowest.address.host} takes ${(slowest.lookUpMs / 1000).toFixed(1)} s on this machine`
  return [warn('reach', message, 'Check that each of its name servers answers, or clients time out when they connect')]
}

/** The classic case: a broker in a container advertises an address that only means something in there. */
function adviceFor({ ips }: Reached, isLocal: boolean, setting: string): string {
  if (ips.length === 0) {
    const both = 'add one listener for containers and one for outside clients, each with its own advertised address'
    return `If only other containers can resolve this name, ${both}; otherwise ${setting}`
  }
  const container = 'A broker in a container must advertise the port that is published outside'
  if (isLocal) return `${container}, so ${setting}`
  return `Open the port (firewall, published port), or ${setting}`
}

async function reach(address: Address, target: Target, timeoutMs: number): Promise<Reached> {
  const { addresses: ips, durationMs: lookUpMs } = await lookUp(address.host)
  let certificate: X509Certificate | undefined
  const network: Network = {
    listen: (...input) => target.platform.network.listen(...input),
    connect: async (options) => {
      const socket = await target.platform.network.connect(options)
      certificate = socket.peerCertificate
      return socket
    },
  }
  try {
    const limit = Math.min(timeoutMs, maxConnectMs)
    const platform = { ...target.platform, network }
    const connection = await BrokerConnection.connect({ ...address, ...target, platform, timeoutMs: limit })
    try {
      const metadata = await connection.call(apis.Metadata, { topics: [], allowAutoTopicCreation: false })
      return { address, ips, lookUpMs, certificate, error: undefined, clusterId: metadata.clusterId }
    } finally {
      connection.close()
    }
  } catch (error) {
    return { address, ips, lookUpMs, certificate, error, clusterId: null }
  }
}

/** Whether APIs that every command needs are served in a version that is known here. */
export function checkVersions(connection: BrokerConnection): DoctorFinding {
  const needed = [apis.Metadata, apis.Produce, apis.Fetch, apis.ListOffsets, apis.FindCoordinator, apis.OffsetCommit]
  const missing = needed.filter((api) => !connection.serves(api)).map(({ name }) => name)
  if (missing.length === 0) return ok('versions', 'Client and broker have a common version of every required API')
  const advice = 'The broker is older than Kafka 0.11, or newer than this command line'
  return warn('versions', `There is no common version of ${missing.join(', ')}`, advice)
}

/** The connections that follow get the resolver's result, however slow it was. */
async function lookUp(host: string): Promise<LookUp> {
  if (host === '') return { addresses: [], durationMs: 0 }
  return isIP(host) === 0 ? await realResolver.resolve(host) : { addresses: [host], durationMs: 0 }
}

async function isThisMachine(host: string): Promise<boolean> {
  return isLoopback(host) || (await lookUp(host)).addresses.some(isLoopback)
}

function isUnspecified(host: string): boolean {
  return host === '0.0.0.0' || host === '::' || host === ''
}

/** ` (127.0.0.1, ::1)`; nothing for an address that is a number. */
function ipsText({ address, ips }: Reached): string {
  return ips.length === 0 || ips[0] === address.host ? '' : ` (${ips.join(', ')})`
}
