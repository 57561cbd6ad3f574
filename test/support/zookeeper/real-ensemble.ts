import { mkdir, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import {
  handshakeFrame,
  JuteReader,
  JuteWriter,
  OpCode,
  readHandshakeResponse,
} from '../../../src/control-plane/coordination/zookeeper/client/jute.ts'
import {
  ServerConnection,
  type ZooKeeperServer,
} from '../../../src/control-plane/coordination/zookeeper/client/server-connection.ts'
import { addressText } from '../../../src/foundation/base/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { until } from '../condition.ts'
import { freePorts } from '../processes/free-ports.ts'
import { type RunningProgram, startProgram } from '../processes/programs.ts'
import { temporaryFolder } from '../temporary-folder.ts'

/** Kafka 3.9 with ZooKeeper 3.8, from `scripts/kafka-jars.sh 3.9.1`. */
export const zooKeeperJars = join(import.meta.dirname, '../../../node_modules/.cache/kafka-3.9.1')

export interface EnsembleOptions {
  /** Number of servers; 3 by default. */
  readonly size?: number
  /** Sessions expire at whole ticks, and last at least two. 200 by default; ZooKeeper's usual value is 2,000. */
  readonly tickMs?: number
  /** The address on which the servers listen; 127.0.0.1 by default. */
  readonly host?: string | undefined
  /** The servers sync their logs, as a benchmark needs. False by default. */
  readonly isDurable?: boolean
}

/** ZooKeeper servers, each in its own JVM. A server is named by its index in `servers`. */
export interface Ensemble extends AsyncDisposable {
  readonly servers: readonly ZooKeeperServer[]
  /** The value for `zookeeper.connect`. */
  readonly connectString: string
  /** The process ids of the running servers. */
  pids(): number[]
  /** Waits until there is a leader. */
  leader(): Promise<number>
  /** The server that a session is connected to. */
  serverOf(sessionId: bigint): Promise<number | undefined>
  /** Sends SIGKILL, and waits for the process to end. */
  kill(index: number): Promise<void>
  /** Starts a killed server with its data. If a majority is running, waits until they serve. */
  restart(index: number): Promise<void>
  /** Ends a session as its timeout would. The id is also the `ephemeralOwner` of its znodes. */
  expireSession(sessionId: bigint): Promise<void>
  /** Kills all servers and removes their data. */
  stop(): Promise<void>
}

const jvmFlags = ['-XX:TieredStopAtLevel=1', '-XX:-UsePerfData']
/** These start fast and skip fsync. */
const testFlags = ['-Xmx192m', '-XX:+UseSerialGC', '-Dzookeeper.forceSync=no', '-Dzookeeper.preAllocSize=1024']

/** Errors only, so that a server that cannot start says why. */
const logSettings = `log4j.rootLogger=ERROR,out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.SimpleLayout
`

/** Resolves when all servers serve. Tests that call it belong in `describeWithPeer('zookeeper', ...)`. */
export async function startEnsemble(options: EnsembleOptions = {}): Promise<Ensemble> {
  const { size = 3, tickMs = 200, host = '127.0.0.1', isDurable = false } = options
  const flags = [...jvmFlags, ...(isDurable ? ['-Xmx512m'] : testFlags)]
  const ports = await freePorts(3 * size)
  const servers = ports.slice(0, size).map((port) => ({ host, port }))
  const members = servers.map((_, i) => `server.${i + 1}=${host}:${ports[size + i]}:${ports[2 * size + i]}`)
  const folder = await temporaryFolder()
  const programs = new Map<number, RunningProgram>()

  const launch = async (index: number) => {
    const home = join(folder.path, String(index))
    await writeSettings(home, index, servers[index]!, tickMs, size > 1 ? members : [])
    const main = ['org.apache.zookeeper.server.quorum.QuorumPeerMain', join(home, 'zoo.cfg')]
    const logging = [
      '-Dzookeeper.jmx.log4j.disable=true',
      `-Dlog4j.configuration=file:${join(home, 'log4j.properties')}`,
    ]
    programs.set(index, startProgram('java', [...flags, ...logging, '-cp', join(zooKeeperJars, '*'), ...main]))
  }
  const untilServing = async () => {
    for (const [index, program] of programs) {
      const isServing = async () => (await ask(servers[index]!, 'srvr')).includes('Mode: ')
      await until(isServing, `ZooKeeper server ${index} serves`, 100_000, 100).catch((error: Error) => {
        throw new Error(`${error.message}\n${program.stdout}\n${program.stderr}`)
      })
    }
  }
  const findServer = async (command: string, pattern: RegExp) => {
    for (const index of programs.keys()) if (pattern.test(await ask(servers[index]!, command))) return index
    return undefined
  }
  const leader = async () => {
    let found: number | undefined
    const isFound = async () => {
      found = await findServer('srvr', /Mode: (?:leader|standalone)/)
      return found !== undefined
    }
    await until(isFound, 'ZooKeeper has a leader', 60_000, 100)
    return found!
  }
  const kill = async (index: number) => {
    const program = programs.get(index)
    programs.delete(index)
    program?.kill('SIGKILL')
    await program?.ended()
  }
  const killOnExit = () => {
    for (const program of programs.values()) program.kill('SIGKILL')
  }
  const stop = async () => {
    process.off('exit', killOnExit)
    await Promise.allSettled([...programs.keys()].map(kill))
    await folder[Symbol.asyncDispose]()
  }

  process.once('exit', killOnExit)
  try {
    for (const index of servers.keys()) await launch(index)
    await untilServing()
  } catch (error) {
    await stop()
    throw error
  }
  return {
    servers,
    connectString: servers.map(addressText).join(','),
    pids: () => [...programs.values()].map(({ pid }) => pid),
    leader,
    serverOf: (id) => findServer('cons', new RegExp(`sid=0x${id.toString(16)},`)),
    kill,
    restart: async (index) => {
      if (!programs.has(index)) await launch(index)
      if (programs.size > size / 2) await untilServing()
    },
    // The owner may take its session back before it is closed, so this repeats until the server calls it expired.
    expireSession: (id) =>
      until(async () => closeSession(servers[await leader()]!, id).catch(() => false), `session ${id} has ended`),
    stop,
    [Symbol.asyncDispose]: stop,
  }
}

async function writeSettings(
  home: string,
  index: number,
  { host, port }: ZooKeeperServer,
  tickMs: number,
  members: readonly string[],
): Promise<void> {
  const settings = [
    `dataDir=${home}`,
    `clientPortAddress=${host}`,
    `clientPort=${port}`,
    `tickTime=${tickMs}`,
    // These limits keep their usual durations, so that a short tick does not break the quorum on a busy machine.
    `initLimit=${Math.ceil(20_000 / tickMs)}`,
    `syncLimit=${Math.ceil(10_000 / tickMs)}`,
    'maxSessionTimeout=120000',
    'maxClientCnxns=0',
    'admin.enableServer=false',
    '4lw.commands.whitelist=srvr,cons',
    ...members,
  ]
  await mkdir(home, { recursive: true })
  await writeFile(join(home, 'zoo.cfg'), settings.join('\n'))
  await writeFile(join(home, 'myid'), String(index + 1))
  await writeFile(join(home, 'log4j.properties'), logSettings)
}

/** The answer to a four-letter command; empty if the server gives none. */
function ask({ host, port }: ZooKeeperServer, command: string): Promise<string> {
  const socket = connect({ host, port, signal: AbortSignal.timeout(3000) })
  socket.write(command)
  return text(socket).catch(() => '')
}

/** Joins a session from a second connection and closes it. True if it had already ended. */
async function closeSession(server: ZooKeeperServer, id: bigint): Promise<boolean> {
  const connection = await ServerConnection.open(createRealPlatform(), server, 5000)
  const timer = setTimeout(() => connection.close(), 5000)
  try {
    connection.send(handshakeFrame({ id, password: passwordOf(id), timeoutMs: 10_000 }, 0n))
    if (readHandshakeResponse(new JuteReader(await connection.receive())).timeoutMs <= 0) return true
    connection.send(new JuteWriter().int(1).int(OpCode.closeSession).frame())
    await connection.receive()
    return false
  } finally {
    clearTimeout(timer)
    connection.close()
  }
}

/** ZooKeeper derives a session's password from its id: 16 bytes of `new java.util.Random(id ^ 0xB3415C00)`. */
function passwordOf(id: bigint): Buffer {
  const multiplier = 0x5_deec_e66dn
  const password = Buffer.alloc(16)
  let state = id ^ 0xb341_5c00n ^ multiplier
  for (let position = 0; position < password.length; position += 4) {
    state = BigInt.asUintN(48, state * multiplier + 11n)
    password.writeUInt32LE(Number(state >> 16n), position)
  }
  return password
}
