/** Changes what a cluster's clients get, to play a denied request, a stale broker, or another kind of cluster. */
import { onTestFinished, vi } from 'vitest'
import { BrokerConnection, RequestRefusedError } from '../../../../src/client/engine/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  BatchView,
  type MessageInput,
  type MessageType,
} from '../../../../src/foundation/protocol/index.ts'

type Editable<T> = T extends Buffer | string | number | bigint | boolean | null | undefined
  ? T
  : { -readonly [Key in keyof T]: Editable<T[Key]> }
type Handler<Request, Response> = (request: Request, send: () => Promise<Response>) => Promise<Response>
/** Ends a fault. */
type Heal = () => void

export const refusal = (errorCode: number) => new RequestRefusedError('The request', errorCode)

/** The requests to one host. */
export class Wire {
  readonly #rules = new Set<{ readonly key: number; readonly handle: Handler<unknown, unknown> }>()
  /** The keys of the APIs that the host seems to lack. */
  readonly unserved = new Set<number>()

  /** A wire for each host, until the end of the test. */
  static tap(hosts: readonly string[]): Wire[] {
    const wires = new Map(hosts.map((host) => [host, new Wire()]))
    const { prototype } = BrokerConnection
    const spies = (['call', 'callVersion'] as const).map((method) => {
      const original = prototype[method]
      function tapped(this: BrokerConnection, api: Api, ...rest: unknown[]) {
        const send = (): Promise<unknown> => Reflect.apply(original, this, [api, ...rest])
        return wires.get(this.address.host)!.#pass(api, rest[method === 'call' ? 0 : 1], send)
      }
      return vi.spyOn(prototype, method).mockImplementation(tapped as never)
    })
    const { serves } = prototype
    const serving = vi.spyOn(prototype, 'serves').mockImplementation(function (this: BrokerConnection, api, version) {
      return !wires.get(this.address.host)!.unserved.has(api.key) && serves.call(this, api, version)
    })
    onTestFinished(() => {
      for (const spy of [...spies, serving]) spy.mockRestore()
    })
    return [...wires.values()]
  }

  #pass(api: Api, request: unknown, send: () => Promise<unknown>): Promise<unknown> {
    const rules = [...this.#rules].filter(({ key }) => key === api.key)
    return rules.reduce((next, rule) => () => rule.handle(request, next), send)()
  }

  on<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    handle: Handler<MessageInput<Request>, MessageType<Response>>,
  ): Heal {
    const rule = { key: api.key, handle: handle as Handler<unknown, unknown> }
    this.#rules.add(rule)
    return () => void this.#rules.delete(rule)
  }

  edit<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    change: (response: Editable<MessageType<Response>>, request: MessageInput<Request>) => unknown,
  ): Heal {
    return this.on(api, async (request, send) => {
      const response = await send()
      change(response as Editable<MessageType<Response>>, request)
      return response
    })
  }

  /** The requests are not sent. A number is an error code. */
  fail<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    error: number | Error,
    applies: (request: MessageInput<Request>) => boolean = () => true,
  ): Heal {
    return this.on(api, async (request, send) => {
      if (applies(request)) throw typeof error === 'number' ? refusal(error) : error
      return await send()
    })
  }

  /** Runs `work` before the first such request. */
  before<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    work: () => Promise<unknown>,
    applies: (request: MessageInput<Request>) => boolean = () => true,
  ): void {
    const heal = this.on(api, async (request, send) => {
      if (applies(request)) {
        heal()
        await work()
      }
      return await send()
    })
  }

  /** The list grows with each request. */
  requestsOf<Request extends ApiMessage, Response extends ApiMessage>(api: Api<Request, Response>) {
    const requests: MessageInput<Request>[] = []
    this.on(api, (request, send) => {
      requests.push(request)
      return send()
    })
    return requests
  }

  refuseSettings(errorCode: number, errorMessage: string | null = null): Heal {
    return this.on(apis.IncrementalAlterConfigs, async ({ resources = [] }) => ({
      throttleTimeMs: 0,
      responses: resources.map(({ resourceType = 0, resourceName = '' }) => ({
        errorCode,
        errorMessage,
        resourceType,
        resourceName,
      })),
    }))
  }

  /** Lists a group as one with members. */
  listGroup(groupId: string, groupType: string, protocolType = groupType): Heal {
    return this.edit(apis.ListGroups, (response) => {
      const others = response.groups.filter((group) => group.groupId !== groupId)
      response.groups = [...others, { groupId, groupType, protocolType, groupState: 'Stable' }]
    })
  }

  /** Leaves out the batch at this offset, as compaction would. */
  compactAway(offset: number): Heal {
    return this.editRecords((records) => {
      const view = new BatchView(records)
      return records.length > 0 && view.baseOffset === offset ? records.subarray(view.sizeBytes) : records
    })
  }

  editRecords(change: (records: Buffer) => Buffer): Heal {
    return this.edit(apis.Fetch, ({ responses }) => {
      for (const each of responses.flatMap(({ partitions }) => partitions))
        each.records = change(each.records ?? Buffer.alloc(0))
    })
  }

  /** The answers for `read_committed` name offset 0, as with a transaction that is open from there. */
  openTransaction(): Heal {
    return this.edit(apis.ListOffsets, ({ topics }, { isolationLevel }) => {
      if (isolationLevel === 1) for (const each of topics.flatMap(({ partitions }) => partitions)) each.offset = 0
    })
  }
}

/** Matches a request whose JSON has the text. */
export const mentions = (text: string) => (request: unknown) =>
  JSON.stringify(request, (_, value) => (typeof value === 'bigint' ? `${value}` : value)).includes(text)
