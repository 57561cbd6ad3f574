import type { NodeView } from '../broker/node/index.ts'
import type { WorkKind } from '../foundation/network/index.ts'
import type { Platform } from '../foundation/platform/index.ts'

/** The HTTP port has no Kafka users. */
const httpUser = '(http)'

/**
 * Lets the metrics or the console take turns with the broker's clients. Requests share their work, such as a scrape, so
 * all of it is charged to one account, under the address of the latest request.
 */
export class HttpTurns {
  /** Its deferred callbacks wait for a turn. Long work continues in those. */
  readonly platform: Platform
  readonly #node: NodeView
  readonly #kind: WorkKind
  #address = ''

  constructor(node: NodeView, platform: Platform, kind: WorkKind) {
    this.#node = node
    this.#kind = kind
    const { timers } = platform
    const defer = (callback: () => void): void => timers.defer(() => this.#inTurn(callback, 0))
    this.platform = { ...platform, timers: { set: timers.set.bind(timers), defer } }
  }

  /** Resolves when a request may begin. */
  admit(address: string): Promise<void> {
    this.#address = address
    return new Promise((resolve) => this.#inTurn(resolve, 1))
  }

  #inTurn(run: () => void, requests: number): void {
    const scheduler = this.#node.brokerAccess?.scheduler
    if (scheduler === undefined) {
      run()
      return
    }
    const client = scheduler.open(this.#address, { isConnection: false })
    client.identify(httpUser, this.#kind.name)
    client.count(this.platform.clock.monotonic(), requests, 0, 0)
    scheduler.enqueue(client, this.#kind, () => {
      client.close()
      run()
    })
  }
}
