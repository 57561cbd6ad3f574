/** Tells systemd when a node of a unit with `Type=notify` has started, so that `systemctl restart` returns only then. */
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../base/index.ts'
import type { HealthReport, NodeView } from '../../node/index.ts'
import type { Logger } from '../../telemetry/index.ts'

const pollMs = 50
/** A member of a running cluster finds the controller sooner, also if its own restart causes an election. */
const peerWaitMs = 5000

/** Never rejects. Does nothing outside such a unit. */
export async function reportStartToSystemd(node: NodeView, logger: Logger): Promise<void> {
  if (!process.env.NOTIFY_SOCKET) return
  try {
    if (!(await hasStarted(node))) return
    // The message is a datagram on a Unix socket, which Node cannot send.
    const [{ execFile }, { promisify }] = await Promise.all([import('node:child_process'), import('node:util')])
    await promisify(execFile)('systemd-notify', ['--ready'])
  } catch (error) {
    logger.warn({ reason: messageOf(error) }, 'systemd was not told that the node has started')
  }
}

/** Waits until the node is ready, or has only been waiting for others for a while. False if it stops first. */
async function hasStarted(node: NodeView): Promise<boolean> {
  for (let busyAtMs = performance.now(); ; await sleep(pollMs, undefined, { ref: false })) {
    const report = await node.health('ready')
    if (report.ok || report.state === 'stopping') return report.ok
    if (!waitsForOthers(report)) busyAtMs = performance.now()
    else if (performance.now() - busyAtMs >= peerWaitMs) return true
  }
}

/** The nodes of a stopped cluster may be started one after the other, so such a node must not hold up `systemctl`. */
function waitsForOthers({ state, problems }: HealthReport): boolean {
  return state === 'running' || (state === 'joining' && problems.some((each) => /controller|ZooKeeper/.test(each)))
}
