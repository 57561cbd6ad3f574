import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { type Peer, quickJvmFlags } from '../support/processes/peers.ts'

/** The result of one variant of a test method, such as one for each group protocol. */
interface Result {
  readonly title: string
  /** A stack trace; null if the test passed. */
  readonly failure: string | null
  readonly tolerated: readonly string[]
}

interface Report {
  readonly results: readonly Result[]
  readonly isReusable: boolean
}

interface Jvm {
  readonly child: ChildProcessWithoutNullStreams
  readonly reports: AsyncIterator<string>
  /** Resolves when the JVM and the host of its nodes have ended, and their files are removed. */
  readonly ended: Promise<void>
}

/** The JVM has a network of its own, so these ports are free. */
const [firstPort, portCount] = [20_000, 100]

/** Runs Kafka's tests one at a time in adapter/Runner.java. It replaces the JVM only when a test has spoiled it. */
export class TestJvm {
  readonly #adapter: string
  readonly #namespaces: Peer
  #jvm: Jvm | undefined
  #log = ''

  /** `adapter` is the directory that scripts/kafka-tests.sh prints. */
  constructor(adapter: string, namespaces: Peer) {
    this.#namespaces = namespaces
    this.#adapter = adapter
  }

  /** Runs `CLASS#METHOD`. `log` has the lines of the nodes and the warnings of the clients. */
  async run(name: string): Promise<{ results: readonly Result[]; log: string }> {
    this.#jvm ??= this.#start()
    this.#log = ''
    this.#jvm.child.stdin.write(`${name}\n`)
    const line = await this.#jvm.reports.next()
    const { results, isReusable }: Report = line.done
      ? { results: [{ title: name, failure: 'The JVM has exited', tolerated: [] }], isReusable: false }
      : JSON.parse(line.value)
    if (!isReusable) await this.stop()
    return { results, log: this.#log }
  }

  async stop(): Promise<void> {
    const jvm = this.#jvm
    this.#jvm = undefined
    jvm?.child.kill('SIGKILL')
    await jvm?.ended
  }

  #start(): Jvm {
    const directory = mkdtempSync(join(tmpdir(), 'rookery-upstream-'))
    const args = [
      ...quickJvmFlags,
      '-Xmn256m',
      '-Xmx1500m',
      `-Djava.io.tmpdir=${directory}`,
      `-Dadapter.firstPort=${firstPort}`,
      `-Dadapter.portCount=${portCount}`,
      `-Dlog4j2.configurationFile=${join(import.meta.dirname, 'adapter/log4j2.properties')}`,
      ...['-cp', [this.#adapter, join(this.#adapter, '../*')].join(delimiter)],
      ...['adapter.Runner', process.execPath, join(import.meta.dirname, 'host/main.ts')],
    ]
    // Kafka's tests dial addresses such as 10.200.20.100, and expect that nobody answers. A real network may have them.
    const java = ['sh', '-ec', 'ip link set lo up; exec java "$@"', 'sh', ...args]
    const child = spawn(this.#namespaces.command, [...this.#namespaces.args, ...java], { cwd: directory })
    child.stdin.on('error', () => undefined) // `run` reports the exit
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#log += text
    })
    const reports = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    const ended = once(child, 'close').then(() => rmSync(directory, { recursive: true, force: true }))
    return { child, reports, ended }
  }
}
