import type { Worker } from 'node:worker_threads'
import { assert, FairQueue } from '../../../base/index.ts'
import { OffloadError } from '../../errors.ts'
import type { ChargedAccount, Offload, OffloadTask } from '../../ports.ts'
import { nativeTimers } from '../native-timers.ts'
import { moduleExtension } from './module-extension.ts'
import type { OffloadRequest, OffloadResponse } from './worker-messages.ts'

interface PendingTask extends OffloadRequest {
  /** Holds only this task. */
  readonly queue: FairQueue<PendingTask>
  readonly sizeBytes: number
  readonly account: ChargedAccount | undefined
  readonly resolve: (result: never) => void
  readonly reject: (error: Error) => void
}

interface PoolWorker {
  readonly thread: Worker
  task: PendingTask | undefined
  /** Stops the worker when it stays idle. */
  idleTimeout: NodeJS.Timeout | undefined
}

/**
 * Two: one long task doesn't hold up the short ones, and the event loop keeps a core to itself on four.
 */
const maxWorkers = 2
/** An idle worker holds about 10 MB, and starting one takes 30 ms. */
const idleMs = 5000
/** A task's messages cost about as much as this many bytes of its input. */
const overheadBytes = 4096

/**
 * A pool of worker threads, started when they are needed and stopped when they are idle for a while. A worker keeps the
 * process alive only while it runs a task.
 * Tasks begin in the order in which they would end if all ran at once, so a small one passes a backlog. Callers
 * must limit their own pending tasks.
 */
export class RealOffload implements Offload {
  readonly #workers = new Set<PoolWorker>()
  readonly #waiting = new FairQueue<PendingTask>()
  /** Resolves when the latest long task has ended. */
  #longTasks: Promise<void> = Promise.resolve()

  run<Input, Output>(task: OffloadTask<Input, Output>, input: Input, account?: ChargedAccount): Promise<Output> {
    if (task.isLong?.(input) !== true) return this.#enqueue(task, input, account)
    const result = this.#longTasks.then(() => this.#enqueue(task, input, account))
    const ignore = (): void => {}
    this.#longTasks = result.then(ignore, ignore)
    return result
  }

  #enqueue<Input, Output>(
    task: OffloadTask<Input, Output>,
    input: Input,
    account: ChargedAccount | undefined,
  ): Promise<Output> {
    return new Promise<Output>((resolve, reject) => {
      const sizeBytes = overheadBytes + (task.sizeOf?.(input) ?? 0)
      const queue = new FairQueue(this.#waiting, sizeBytes)
      queue.push({ queue, sizeBytes, module: task.module, name: task.name, input, account, resolve, reject })
      void this.#dispatch()
    })
  }

  async #dispatch(): Promise<void> {
    // Loaded with the first task: most nodes of most tests never have one.
    const threads = await import('node:worker_threads')
    for (const worker of this.#workers) if (worker.task === undefined) this.#next(worker)
    while (!this.#waiting.isEmpty && this.#workers.size < maxWorkers) this.#next(this.#start(threads))
  }

  #start(threads: typeof import('node:worker_threads')): PoolWorker {
    const thread = new threads.Worker(new URL(`./offload-worker${moduleExtension}`, import.meta.url), { execArgv: [] })
    const worker: PoolWorker = { thread, task: undefined, idleTimeout: undefined }
    this.#workers.add(worker)
    thread.on('message', (response: OffloadResponse) => {
      const task = worker.task
      assert(task !== undefined, 'a worker answers only what it was asked')
      worker.task = undefined
      task.account?.chargeWorker(response.usedMs)
      if ('error' in response) task.reject(new OffloadError(response.error))
      else task.resolve(response.result as never)
      this.#next(worker)
    })
    let cause: unknown
    thread.on('error', (error) => {
      cause = error
    })
    thread.on('exit', (exitCode) => {
      this.#workers.delete(worker)
      const { task } = worker
      task?.reject(new OffloadError(`Worker stopped with code ${exitCode} while it ran ${task.name}`, { cause }))
      if (!this.#waiting.isEmpty) void this.#dispatch()
    })
    return worker
  }

  /** Gives the idle `worker` the next task. */
  #next(worker: PoolWorker): void {
    const task = this.#waiting.take()
    task?.queue.charge(task.sizeBytes)
    worker.task = task
    nativeTimers.clearTimeout(worker.idleTimeout)
    if (task === undefined) {
      worker.thread.unref()
      worker.idleTimeout = nativeTimers.setTimeout(() => this.#stop(worker), idleMs)
      worker.idleTimeout.unref()
      return
    }
    worker.thread.ref()
    try {
      worker.thread.postMessage({ module: task.module, name: task.name, input: task.input } satisfies OffloadRequest)
    } catch (error) {
      worker.task = undefined
      task.reject(new OffloadError(`Cannot copy the input of ${task.name}`, { cause: error }))
      this.#next(worker)
    }
  }

  #stop(worker: PoolWorker): void {
    this.#workers.delete(worker) // at once: no task is given to it any more
    void worker.thread.terminate()
  }
}
