import { PropertyViolation } from '../../checkers/checker.ts'
import type { ClusterWorld } from '../../cluster/world.ts'

interface KeptRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Virtual time. */
  readonly untilMs: number
}

const lookMs = 50

/** Acknowledged records whose writer knows how long they must stay, on every replica that may lead. */
export class KeptRecords {
  count = 0
  #records: KeptRecord[] = []

  constructor({ simulation, watch }: ClusterWorld) {
    let nextMs = 0
    simulation.checkAfterEachEvent(() => {
      if (simulation.nowMs < nextMs) return
      nextMs = simulation.nowMs + lookMs
      this.#records = this.#records.filter(({ untilMs }) => untilMs > simulation.nowMs)
      for (const { topic, partition, offset, untilMs } of this.#records) {
        const found = watch
          .candidatesOf(topic)
          .find(({ log }) => log.partition === partition && log.logStartOffset > offset)
        if (found === undefined) continue
        const message = `Offset ${offset} of ${topic}-${partition} has left ${found.node} by ${simulation.nowMs} ms`
        throw new PropertyViolation('a record stays for its retention', `${message}, and must stay until ${untilMs}`)
      }
    })
  }

  add(record: KeptRecord): void {
    this.count++
    this.#records.push(record)
  }

  /** The last act of a seed may replace the cluster. */
  clear(): void {
    this.#records = []
  }
}
