import { type ChildProcess, fork } from 'node:child_process'
import { exitCodes } from '../../exit.ts'
import type { ErrorReport } from '../../terminal/error-report.ts'
import type { NodeMessage, ServingMessage, StartMessage, SupervisorMessage } from './messages.ts'

/** The supervisor's handle for the process of one node. None of its promises rejects. */
export class NodeProcess {
  readonly id: number
  readonly #child: ChildProcess
  readonly #serving = Promise.withResolvers<ServingMessage>()
  readonly #topicsCreated = Promise.withResolvers<void>()
  readonly #ended = Promise.withResolvers<ErrorReport>()
  #address: ServingMessage | undefined
  #failure: ErrorReport | undefined
  #hasEnded = false

  constructor(id: number, start: StartMessage) {
    this.id = id
    this.#child = fork(process.argv[1]!, ['local-cluster-node', String(id)], {
      // In a session of its own, a node doesn't get the terminal's signals. The supervisor alone decides when it stops.
      detached: process.platform !== 'win32',
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    })
    this.#child.on('message', (message: NodeMessage) => {
      if (message.type === 'loaded') this.send(start)
      else if (message.type === 'topics-created') this.#topicsCreated.resolve()
      else if (message.type === 'serving') {
        this.#address = message
        this.#serving.resolve(message)
      } else {
        this.#failure = message.report
        this.stop()
      }
    })
    this.#child.on('error', ({ message }) => {
      if (this.#child.pid === undefined) this.#end({ exitCode: exitCodes.error, text: `did not start: ${message}` })
    })
    this.#child.on('exit', (code, signal) => {
      const report = () => this.#end(this.#reportOf(code, signal))
      // The last message can arrive after the exit.
      if (this.#child.connected) this.#child.once('disconnect', report)
      else report()
    })
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** The node's addresses. Undefined before it serves and after it has ended. */
  get addresses(): ServingMessage | undefined {
    return this.#hasEnded ? undefined : this.#address
  }

  /** Stays pending if the node ends first. */
  get serving(): Promise<ServingMessage> {
    return this.#serving.promise
  }

  /** Stays pending if the node ends first. */
  get topicsCreated(): Promise<void> {
    return this.#topicsCreated.promise
  }

  /** The report's text continues "Node 2 …". */
  get ended(): Promise<ErrorReport> {
    return this.#ended.promise
  }

  send(message: SupervisorMessage): void {
    this.#child.send(message, () => undefined) // fails only if the node has ended, which `ended` reports
  }

  /** Asks for a clean stop. */
  stop(): void {
    if (this.#child.connected) this.#child.disconnect()
    if (process.platform !== 'win32') this.#child.kill('SIGCONT') // the user may have paused it
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }

  #reportOf(code: number | null, signal: NodeJS.Signals | null): ErrorReport {
    if (this.#failure !== undefined) return { ...this.#failure, text: `failed: ${this.#failure.text}` }
    if (code === 0) return { exitCode: exitCodes.ok, text: 'has stopped' }
    return { exitCode: exitCodes.error, text: signal === null ? `exited with code ${code}` : `was killed by ${signal}` }
  }

  #end(report: ErrorReport): void {
    this.#hasEnded = true
    this.#ended.resolve(report)
  }
}
