import { assert, type BrokerId, errorOf, type Remote, type Uuid } from '../../../foundation/base/index.ts'
import { type Thread, ThreadChannel, type Threads } from '../../../foundation/platform/index.ts'
import type { Logger, MetricValues } from '../../../foundation/telemetry/index.ts'
import type { ControllerResponse } from '../../controller/index.ts'
import type { MetadataImage } from '../../metadata/index.ts'
import type { ControlConfig, ControlPlane, NodeDirectories } from '../control-plane.ts'
import type { ControllerRequestKind, ControllerRequests } from '../controller-channel.ts'
import type { VoterReach } from '../coordination.ts'
import { CoordinationError } from '../coordination-error.ts'
import { MetadataLoader } from '../metadata-loader.ts'
import type { MetadataQuorum, QuorumListener, QuorumState } from '../metadata-quorum.ts'
import type { StartingIdentity } from '../peers/node-peers.ts'
import { loadEntries, loadSnapshot } from '../raft/entry-loading.ts'
import type { ControlCalls, NodeCalls } from './control-calls.ts'
import { controlProgram } from './control-program.ts'
import { unpackEntries } from './sent-entries.ts'
import { errorCodec, receivedError } from './sent-error.ts'
import { writeSentLine } from './sent-logs.ts'

export interface ControlThreadOptions {
  readonly config: ControlConfig
  readonly threads: Threads
  readonly logger: Logger
  /** Id of this run of the process. */
  readonly incarnationId: Uuid
}

/**
 * A control plane in a thread of its own, as the node sees it. The Raft log is on disk and the peers are reached by
 * gRPC: neither can be replaced, since only plain data crosses to the thread. An unexpected thread exit is a quorum
 * error.
 */
export class ControlThread implements ControlPlane {
  readonly #thread: Thread
  readonly #channel: ThreadChannel
  readonly #control: Remote<ControlCalls>
  #quorum: ThreadQuorum | undefined
  /** Set once the thread was stopped or has ended. Calls reject with it. */
  #ended: Error | undefined

  constructor({ config, threads, logger, incarnationId }: ControlThreadOptions) {
    this.#thread = threads.start(controlProgram, { config, incarnationId })
    this.#channel = new ThreadChannel(this.#thread, { errors: errorCodec })
    this.#control = this.#channel.as()
    this.#channel.serve<Pick<NodeCalls, 'log'>>({ log: (line) => writeSentLine(logger, line) })
    this.#thread.onEnd((cause) => this.#onEnd(cause))
  }

  identify(): Promise<StartingIdentity | undefined> {
    return this.#control.call('identify')
  }

  async open(directories: NodeDirectories): Promise<MetadataQuorum> {
    assert(this.#quorum === undefined, 'a control plane opens one quorum')
    const quorum = new ThreadQuorum(this.#control, directories.clusterId)
    this.#quorum = quorum
    this.#channel.serve(quorum.calls) // its state may come before the result
    await this.#control.call('open', directories)
    return quorum
  }

  async unreached(): Promise<readonly string[]> {
    return await this.#control.call('unreached')
  }

  async voterReach(): Promise<VoterReach> {
    return await this.#control.call('voterReach')
  }

  measure(): Promise<MetricValues> {
    return this.#control.call('measure')
  }

  giveUp(): void {
    this.#control.call('giveUp').catch(() => undefined) // an ended thread has nothing to give up
  }

  async stop(): Promise<void> {
    try {
      if (this.#ended === undefined) await this.#control.call('stop')
    } finally {
      this.#ended ??= new CoordinationError('stopped', 'The node is stopped')
      await this.#thread.stop()
    }
  }

  #onEnd(cause: Error | undefined): void {
    const wasStopped = this.#ended !== undefined
    // Only a bug ends the thread with an error, so the message has its stack.
    const reason = cause === undefined ? '' : `: ${cause.stack ?? cause.message}`
    this.#ended ??= new CoordinationError('stopped', `The control plane thread of this node exited${reason}`, { cause })
    this.#channel.end(this.#ended)
    if (!wasStopped) this.#quorum?.end(this.#ended)
  }
}

/** The quorum's member in the thread, with an image of its own that is replayed from the same entries. */
class ThreadQuorum implements MetadataQuorum {
  readonly calls: Omit<NodeCalls, 'log'> = {
    committed: (entries) => this.#change(() => loadEntries(this.#loader, unpackEntries(entries))),
    snapshot: (snapshot) => this.#change(() => loadSnapshot(this.#loader, snapshot)),
    state: (state) =>
      this.#change(() => {
        this.#state = state
      }),
    onError: (error) => this.end(receivedError(error)),
  }
  readonly #control: Remote<ControlCalls>
  readonly #loader: MetadataLoader
  #listener: QuorumListener | undefined
  #state: QuorumState = { leaderId: null, term: 0, isActive: false, waitsForRoom: false, slowWriteMs: 0 }
  #error: Error | undefined
  #stopped: Promise<void> | undefined

  constructor(control: Remote<ControlCalls>, clusterId: string) {
    this.#control = control
    this.#loader = new MetadataLoader(clusterId, (delta, image) => this.#listener?.onStep(delta, image))
  }

  get state(): QuorumState {
    return this.#state
  }

  get image(): MetadataImage {
    return this.#loader.image
  }

  listen(listener: QuorumListener): void {
    assert(this.#listener === undefined, 'a quorum has one listener')
    this.#listener = listener
  }

  async start(): Promise<void> {
    await this.#control.call('start')
    if (this.#error !== undefined) throw this.#error
  }

  ask<Kind extends ControllerRequestKind>(
    controller: BrokerId,
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
    timeoutMs: number,
  ): Promise<ControllerResponse<ControllerRequests[Kind]['response']>> {
    type ResponseTo = Promise<ControllerResponse<ControllerRequests[Kind]['response']>>
    return this.#control.call('ask', { controller, kind, request, timeoutMs }) as ResponseTo
  }

  waitForRoom(): void {
    this.#control.call('waitForRoom').catch(() => undefined) // irrelevant once the thread has ended
  }

  async transferLeadership(): Promise<void> {
    await this.#unlessEnded(this.#control.call('transferLeadership'))
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#unlessEnded(this.#control.call('stopQuorum'))
    return this.#stopped
  }

  /** Ignores the rejection caused by the thread's error, which was already reported. */
  #unlessEnded(done: Promise<void>): Promise<void> {
    return done.catch((error: unknown) => {
      if (error !== this.#error) throw error
    })
  }

  #change(apply: () => void): void {
    if (this.#error !== undefined) return
    try {
      apply()
      this.#listener?.onChange()
    } catch (error) {
      this.end(errorOf(error))
    }
  }

  /** Reports a fatal error, once. */
  end(error: Error): void {
    if (this.#error !== undefined) return
    this.#error = error
    this.#state = { ...this.#state, leaderId: null, isActive: false }
    this.#listener?.onError(error)
  }
}
