import type { ConnectionFacts } from '../../../foundation/network/index.ts'
import type { DataServices } from '../services.ts'
import { ResponseHeap, responseBytesOf } from './response-heap.ts'

/** Elements that are begun in one turn. */
export const perTurn = 500

interface Context {
  readonly connection: Pick<ConnectionFacts, 'loop'>
  readonly services: Pick<DataServices, 'platform'>
}

/**
 * Answers all of `asked` in order, a slice in each of the client's turns. Otherwise a request with 100,000 elements would
 * block other clients and allocate as many promises. Throws `ConnectionClosedError` if the client has gone, and
 * `MessageTooLargeError` if the results outgrow their `ResponseHeap`.
 */
export function inTurns<T, R>(
  asked: readonly T[],
  { connection, services }: Context,
  response: (each: T) => R | Promise<R>,
): Promise<R[]> {
  if (asked.length <= perTurn) return inSlices(asked, () => connection.loop.nextReadTurn(), response)
  const heap = new ResponseHeap(services)
  const nextTurn = (results: readonly R[]) => {
    heap.add(responseBytesOf(results))
    heap.expectRoom()
    return connection.loop.nextReadTurn()
  }
  return inSlices(asked, nextTurn, response).finally(() => heap.release())
}

/** Like `inTurns`, for a request that changes something. It goes on when the client has gone. */
export function writeInTurns<T, R>(
  asked: readonly T[],
  { connection }: Context,
  response: (each: T) => R | Promise<R>,
): Promise<R[]> {
  return inSlices(asked, () => connection.loop.nextTurn(), response)
}

/**
 * Like `inTurns` or `writeInTurns`, for the inner lists of `groups`, such as the partitions of topics. Nested calls of those would
 * begin 500 times 500 elements in one turn. Resolves with a list of results for each group.
 */
export async function groupsInTurns<G, T, R>(
  turns: typeof inTurns,
  groups: readonly G[],
  elementsOf: (group: G) => readonly T[],
  context: Context,
  handle: (group: G, each: T) => R | Promise<R>,
): Promise<R[][]> {
  const lists = groups.map(elementsOf)
  const asked = lists.flatMap((elements, index) => elements.map((each) => ({ group: groups[index]!, each })))
  const results = await turns(asked, context, ({ group, each }) => handle(group, each))
  let end = 0
  return lists.map(({ length }) => {
    end += length
    return results.slice(end - length, end)
  })
}

/** `nextTurn` gets the results of the last slice. */
async function inSlices<T, R>(
  asked: readonly T[],
  nextTurn: (responses: readonly R[]) => Promise<void>,
  response: (each: T) => R | Promise<R>,
): Promise<R[]> {
  if (asked.length <= perTurn) return await Promise.all(asked.map(response))
  const results: R[] = []
  for (let first = 0; first < asked.length; first += perTurn) {
    if (first > 0) await nextTurn(results.slice(-perTurn))
    results.push(...(await Promise.all(asked.slice(first, first + perTurn).map(response))))
  }
  return results
}
