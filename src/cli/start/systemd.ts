/**
 * Tells systemd when a node of a unit with `Type=notify` has started, so that `systemctl restart` returns only then.
 *
 *   ready                                              started
 *   no controller, and a controller's port is closed   started: a stopped cluster may be started node by node
 *   a controller's certificate has expired             started: certificates may be renewed node by node
 *   no controller, although all those ports are open   not started: the peers reject it, and systemd's timeout ends it
 *   anything else, such as a recovery of logs          not started, and the timeout is extended
 */
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HealthReport, NodeView } from '../../broker/node/index.ts'
import { messageOf } from '../../foundation/base/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'

const retryMs = 1000
const pollMs = 50
/** A member of a running cluster finds the controller sooner, also if its own restart causes an election. */
const peerWaitMs = 5000
const connectTimeoutMs = 2000
const firstExtensionMs = 1000
const extensionIntervalMs = 15_000
const extensionMs = 60_000

/** Never rejects. Does nothing outside such a unit. */
export async function reportStartToSystemd(node: NodeView, logger: Logger): Promise<void> {
  if (!process.env.NOTIFY_SOCKET) return
  try {
    if (await hasStarted(node)) await notifyReady()
  } catch (error) {
    logger.warn({ reason: messageOf(error) }, 'systemd was not told that the node has started')
  }
}

/** `systemd-notify` fails if systemd is busy for 5 s. Without this message, systemd would end a node that serves. */
async function notifyReady(): Promise<void> {
  for (const endMs = performance.now() + extensionMs; ; await sleep(retryMs, undefined, { ref: false })) {
    try {
      return await notify('READY=1')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT' || performance.now() >= endMs) throw error
    }
  }
}

/** False if the node stops first. */
async function hasStarted(node: NodeView): Promise<boolean> {
  let waitEndMs = performance.now() + peerWaitMs
  const firstWaitEndMs = waitEndMs
  let extendAtMs = performance.now() + firstExtensionMs
  for (let isRejected = false; ; await sleep(pollMs, undefined, { ref: false })) {
    const report = await node.health('ready')
    if (report.ok || report.state === 'stopping') return report.ok
    if (report.state === 'joining' && performance.now() >= firstWaitEndMs && (await hasExpiredPeer(node))) return true
    if (!waitsForOthers(report)) {
      isRejected = false
      waitEndMs = performance.now() + peerWaitMs
    } else if (performance.now() >= waitEndMs) {
      if (report.state === 'running' || !(await areControllersUp(node))) return true
      isRejected = true
      waitEndMs = performance.now() + peerWaitMs
    }
    if (isRejected || performance.now() < extendAtMs) continue
    extendAtMs = performance.now() + extensionIntervalMs
    await notify(`EXTEND_TIMEOUT_USEC=${extensionMs * 1000}`).catch(() => {
      extendAtMs = performance.now() + retryMs
    })
  }
}

/** A node that runs but is not ready has finished its start: it is fenced, or has lost the controller again. */
function waitsForOthers({ state, problems }: HealthReport): boolean {
  return state === 'running' || (state === 'joining' && problems.some((each) => /controller|ZooKeeper/.test(each)))
}

/** Such a peer may stay the controller over the connections that it has, but this node cannot connect to it. */
async function hasExpiredPeer(node: NodeView): Promise<boolean> {
  return (await node.unreachedVoters()).some((reason) => reason.includes('certificate has expired'))
}

async function areControllersUp({ config }: NodeView): Promise<boolean> {
  const addresses = config.quorumVoters.length > 0 ? config.quorumVoters : config.quorumBootstrapServers
  const results = await Promise.all(addresses.map(({ host, port }) => isOpen(host, port)))
  return results.length > 0 && !results.includes(false)
}

function isOpen(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port }).unref()
  return new Promise<boolean>((resolve) => {
    // The limit begins after the look-up, because a slow name server says nothing about the peer.
    socket.once('connectionAttempt', () => setTimeout(() => resolve(false), connectTimeoutMs).unref())
    socket.once('connect', () => resolve(true)).on('error', () => resolve(false))
  }).finally(() => socket.destroy())
}

/** The message is a datagram on a Unix socket, which Node cannot send. */
async function notify(message: string): Promise<void> {
  const [{ execFile }, { promisify }] = await Promise.all([import('node:child_process'), import('node:util')])
  await promisify(execFile)('systemd-notify', [message])
}
