/** The agent: runs one task on a host, as root. It reads a `Message` on its standard input, and writes lines as host.sh does. */
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../../../foundation/base/index.ts'
import { askHealth } from '../../connection/health-request.ts'
import { DeployError, reasonOf, resultsOf, scriptOf } from '../host-calls.ts'
import { localRemote } from '../remote.ts'
import { AdminLogin } from './admin-login.ts'
import type { LocalHost } from './change-node.ts'
import { probeService } from './service-probe.ts'
import { type Message, tasksOf } from './tasks.ts'

// A change must end by itself when the connection dies.
process.on('SIGHUP', () => undefined)
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined)

const { task, question, definitions, formerPasswords } = (await json(process.stdin)) as Message
const admin = new AdminLogin(formerPasswords && join(import.meta.dirname, 'admin.properties'), formerPasswords)
const host: LocalHost = {
  async call(name) {
    const outcome = await localRemote.run('', 'exec sh -s', scriptOf(definitions, `${name} </dev/null`))
    if (outcome.exitCode !== 0) throw new DeployError(reasonOf(outcome))
    return resultsOf(outcome)
  },
  // Behind NAT, the rolling check takes up to 10 s.
  health: ({ host, port }, rolling) => askHealth({ host, httpPort: port, rolling, timeout: rolling ? 12 : 5 }),
  probe: (nodeId) => probeService(() => admin.connect(), nodeId),
  say: (text) => process.stdout.write(`>${text.replaceAll('\n', ' ')}\n`),
  nowMs: () => performance.now(),
  sleep,
}

// The client's timers don't keep a process alive, and this one must not end in the middle of a change.
setInterval(() => undefined, 60_000)
try {
  const value = await tasksOf(host, admin)[task](question as never)
  process.stdout.write(`@answer ${Buffer.from(JSON.stringify({ value })).toString('base64')}\n`, () => process.exit(0))
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`, () => process.exit(1))
}
