/** Judges the nodes' logs: every change of a leader has a line, and the line's cause agrees with the injected fault. */
import type { Coordination } from '../../../../../src/control-plane/coordination/index.ts'
import { type LogFields, type Logger, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { PropertyViolation } from '../../../simulator/checkers/checker.ts'

/** The causes with which a fault may take a partition from its victim, and those with which it may replace the controller. */
const causes = {
  none: { partition: [], controller: [] },
  stop: { partition: ['broker-stopped'], controller: ['leadership-transfer'] },
  kill: { partition: ['broker-crashed'], controller: ['leader-crashed'] },
  // The machine is silent at first. If it is back soon, the new process proves that the old one has died.
  power: { partition: ['broker-silent', 'broker-crashed'], controller: ['leader-silent', 'leader-crashed'] },
  cut: { partition: ['broker-silent', 'broker-unreachable'], controller: ['leader-silent'] },
  move: { partition: ['operator', 'reassignment'], controller: [] },
} satisfies Record<string, Record<'partition' | 'controller', string[]>>

export type JudgedFault = keyof typeof causes

export class LeaderJudge {
  /** The changes of partitions' leaders that have been judged. */
  changeCount = 0
  readonly #fail: (violation: PropertyViolation) => void
  /** The latest fault of each node. */
  readonly #faults = new Map<number, JudgedFault>()
  /** The victims of the last cut. A broker remembers for some seconds that it reached nobody, which may be into the next fault. */
  #lastCutIds: readonly number[] = []
  /** The changes in the metadata, in the log's words, by partition and leader epoch. */
  readonly #changes = new Map<string, string>()
  readonly #logged: string[] = []
  /** The controller epochs in which the metadata has changed, and those that have a line. */
  readonly #epochs = { stored: new Set<number>(), logged: new Set<number>() }

  constructor(fail: (violation: PropertyViolation) => void) {
    this.#fail = fail
  }

  readonly logger: Logger = {
    ...silentLogger,
    child: () => this.logger,
    info: (fields, message) => this.#onLine(fields, message),
    warn: (fields, message) => this.#onLine(fields, message),
  }

  onFault(fault: JudgedFault, nodeIds: readonly number[]): void {
    for (const id of nodeIds) this.#faults.set(id, fault)
  }

  watch(coordination: Coordination): void {
    coordination.onMetadata(({ base, changedTopics }, image) => {
      for (const [topicId, { topic, partitions }] of changedTopics) {
        this.#epochs.stored.add(image.term)
        for (const index of partitions) {
          const [before, after] = [base.topics.byId(topicId)?.partitions[index], topic.partitions[index]!]
          // A delta may hold several changes. Some other node sees them one by one.
          if (before?.leaderEpoch !== after.leaderEpoch - 1 || before.leader === after.leader) continue
          const text = `${topic.name}-${index}: ${before.leader} -> ${after.leader}`.replaceAll(' -1', ' none')
          this.#changes.set(`${topicId} ${index} ${after.leaderEpoch}`, text)
        }
      }
    })
  }

  /** Call when the cluster is at rest. Also forgets the faults, which explain no later change. */
  checkAllLogged(): void {
    for (const text of new Set(this.#changes.values())) {
      const count = [...this.#changes.values()].filter((each) => each === text).length
      const lineCount = this.#logged.filter((each) => each === text).length
      if (lineCount < count) this.#violate('no leader changes without a line', `${text}: ${lineCount} of ${count}`)
    }
    for (const epoch of this.#epochs.stored.difference(this.#epochs.logged)) {
      this.#violate('no leader changes without a line', `The controller of epoch ${epoch}`)
    }
    this.#lastCutIds = [...this.#faults].flatMap(([id, fault]) => (fault === 'cut' ? id : []))
    this.#faults.clear()
  }

  #onLine(fields: LogFields, message: string): void {
    const cause = fields.cause as string
    if (message === 'became the controller') {
      this.#epochs.logged.add(fields.controllerEpoch as number)
      if (fields.previousId !== undefined) this.#judge('controller', fields.previousId as number, cause, message)
    }
    if (message !== 'partition leaders changed') return
    for (const text of fields.partitions as string[]) {
      this.#logged.push(text)
      this.changeCount++
      const former = /: (\w+) -> /.exec(text)![1]
      if (former !== 'none') this.#judge('partition', Number(former), cause, text)
      else if (!['broker-returned', 'logs-compared', 'previous-controller'].includes(cause))
        this.#violate('the cause agrees with the fault', `${text} with the cause ${cause}`)
    }
  }

  #judge(kind: 'partition' | 'controller', formerId: number, cause: string, text: string): void {
    const fault = this.#faults.get(formerId) ?? 'none'
    // The automatic election comes at any time. A controller that dies takes the cause of its last decision with it.
    const allowed = [...causes[fault][kind], 'preferred-election', ...(fault === 'none' ? [] : ['previous-controller'])]
    if (this.#lastCutIds.includes(formerId)) allowed.push('broker-unreachable')
    if (!allowed.includes(cause))
      this.#violate('the cause agrees with the fault', `${text} with the cause ${cause}. Node ${formerId}: ${fault}`)
  }

  #violate(property: string, detail: string): void {
    this.#fail(new PropertyViolation(property, detail))
  }
}
