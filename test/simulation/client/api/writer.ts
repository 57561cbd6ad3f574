import { type BrokerConnection, Cluster } from '../../../../src/client/engine/index.ts'
import { Transactor } from '../../../../src/client/engine/producer/index.ts'
import { ClientError } from '../../../../src/foundation/base/index.ts'
import { KafkaClientError } from '../../../../src/foundation/network/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import {
  ledger,
  type Transaction,
  type TransactionHistory,
  writerTimeoutMs,
} from '../../../jepsen/transactions/index.ts'
import { Client } from '../../simulator/node/client.ts'
import { overriding } from '../../simulator/node/overriding.ts'
import type { ClientWorld } from '../../simulator/node/world.ts'
import { bootstrapServers, untilConnected } from './connecting.ts'

type Calls = Parameters<Parameters<Transactor['run']>[1]>[0]

const maxPauseMs = 600
/** Only a group's last offset can be checked at the end, so a writer uses several groups. */
const groupCount = 8
const wantedAbort = new Error('The application aborts')

/** Runs random transactions with the client's engine. Most commit. The others abort, go on as zombies, or never learn their outcome. */
export class ClientWriter {
  /** Only for its machine and its pace. */
  readonly #actor: Client
  readonly #history: TransactionHistory
  readonly #version: 1 | 2
  #cluster!: Cluster
  #transactor!: Transactor
  #losesEndResponses = false

  constructor(world: ClientWorld, name: string, history: TransactionHistory, version: 1 | 2) {
    this.#actor = new Client(world, name)
    this.#history = history
    this.#version = version
  }

  async run(): Promise<void> {
    const { platform, name: clientId, world } = this.#actor
    const options = { platform, bootstrapServers, clientId, timeoutMs: [500, 2000, 30_000][this.#draw(3)]! }
    this.#cluster = await untilConnected(this.#actor, () => Cluster.connect(options))
    changeResponses(this.#cluster, (api, response) => {
      if (api === apis.EndTxn && this.#losesEndResponses) throw new KafkaClientError('The response was lost')
      // Without features the client follows transaction version 1, as it does with Kafka 3.9.
      return this.#version === 1 ? { ...response, finalizedFeatures: [] } : response
    })
    this.#restart()
    for (; !world.isDraining; await this.#pause()) await this.#transact(true)
    // Whatever has happened, the program must be able to go on.
    while ((await this.#transact(false))?.outcome !== 'committed') await this.#actor.sleep(100)
    this.#cluster.close()
  }

  /** As a new process with the same transactional id. */
  #restart(): void {
    this.#transactor = new Transactor(this.#cluster, {}, this.#actor.name)
  }

  /** Resolves with undefined if the transaction has not begun. */
  async #transact(mayMisbehave: boolean): Promise<Transaction | undefined> {
    const transactor = this.#transactor
    let transaction: Transaction | undefined
    let working: Promise<void> | undefined
    try {
      await transactor.run(writerTimeoutMs, (calls) => {
        const { transactions } = this.#history
        const ids = { transactionalId: this.#actor.name, version: this.#version, number: transactions.length }
        transaction = { ...ids, writes: [], outcome: 'aborted' }
        transactions.push(transaction)
        working = this.#work(calls, transaction, mayMisbehave ? this.#draw(100) : 100)
        return working
      })
      transaction!.outcome = 'committed'
    } catch (error) {
      if (error !== wantedAbort && !(error instanceof ClientError && error.mayBeStored !== undefined)) throw error
      const { code, mayBeStored } = error as ClientError
      if (mayBeStored === true) transaction!.outcome = 'unknown'
      // A late InitProducerId of an earlier process can fence this one for good.
      const isFencedForGood = transaction === undefined && /FENCED|EPOCH/.test(code)
      if (isFencedForGood && transactor === this.#transactor) this.#restart()
      await working?.catch(() => undefined) // after a timeout it is still running
    }
    this.#losesEndResponses = false
    return transaction
  }

  async #work(calls: Calls, transaction: Transaction, percent: number): Promise<void> {
    await this.#fill(calls, transaction)
    if (percent < 10) {
      this.#restart()
      if ((await this.#transact(false)) !== undefined) transaction.isZombie = true
      if (this.#draw(2) === 0) await this.#write(calls, transaction)
    } else if (percent < 30) throw wantedAbort
    // The client retries for its whole timeout. Few faults of the network begin just at a commit, and last so long.
    else if (percent < 36) this.#losesEndResponses = this.#cluster.timeoutMs <= 2000
  }

  async #fill(calls: Calls, transaction: Transaction): Promise<void> {
    for (let count = 1 + this.#draw(4); count > 0; count--) {
      const sending = this.#write(calls, transaction)
      if (this.#draw(2) === 0) await sending.then(() => this.#pause())
    }
    if (this.#draw(2) === 0) return
    transaction.group = `${transaction.transactionalId}-${this.#draw(groupCount)}`
    const offsets = [{ topic: ledger.topic, partition: 0, offset: transaction.number, leaderEpoch: -1 }]
    const member = { groupId: transaction.group, memberId: '', generation: -1, instanceId: null }
    calls.commitOffsets(offsets, member).catch(() => undefined) // as in `#write`
  }

  #write(calls: Calls, { number, writes }: Transaction): Promise<unknown> {
    const write = { partition: this.#draw(ledger.partitions.length), value: `${number}.${writes.length}` }
    writes.push(write)
    const sending = calls.send(ledger.topic, { ...write, key: write.value })
    sending.catch(() => undefined) // after a timeout the transaction no longer takes care of it
    return sending
  }

  #pause(): Promise<void> {
    return this.#actor.sleep(this.#draw(2) * this.#draw(maxPauseMs))
  }

  #draw(end: number): number {
    return this.#actor.platform.random.int(end)
  }
}

function changeResponses(cluster: Cluster, change: (api: unknown, response: object) => object): void {
  const broker = cluster.broker.bind(cluster)
  cluster.broker = async (...args) => {
    const connection = await broker(...args)
    const call = async (...request: Parameters<BrokerConnection['call']>) =>
      change(request[0], await connection.call(...request))
    return overriding(connection, { call: call as BrokerConnection['call'] })
  }
}
