import type { ConnectionFacts } from '../../../foundation/network/index.ts'
import type { DataServices } from '../services.ts'
import { answerBytesOf, ResponseHeap } from './response-heap.ts'

/** Elements that are begun in one turn. */
export const perTurn = 500

interface Context {
  readonly connection: Pick<ConnectionFacts, 'loop'>
  readonly services: Pick<DataServices, 'platform'>
}

/**
 * Answers all of `asked` in order, a slice in each of the client's turns. Otherwise a request with 100,000 elements would
 * block other clients and allocate as many promises. Throws `ConnectionClosedError` if the client has gone, and
 * `MessageTooLargeError` if the answers outgrow their `ResponseHeap`.
 */
export function inTurns<T, R>(
  asked: readonly T[],
  { connection, services }: Context,
  answer: (each: T) => R | Promise<R>,
): Promise<R[]> {
  if (asked.length <= perTurn) return inSlices(asked, () => connection.loop.nextReadTurn(), answer)
  const heap = new ResponseHeap(services)
  const nextTurn = (answers: readonly R[]) => {
    heap.add(answerBytesOf(answers))
    heap.expectRoom()
    return connection.loop.nextReadTurn()
  }
  return inSlices(asked, nextTurn, answer).finally(() => heap.release())
}

/** Like `inTurns`, for a request that changes something. It goes on when the client has gone. */
export function writeInTurns<T, R>(
  asked: readonly T[],
  { connection }: Context,
  answer: (each: T) => R | Promise<R>,
): Promise<R[]> {
  return inSlices(asked, () => connection.loop.nextTurn(), answer)
}

/**
 * Like `inTurns` or `writeInTurns`, for the inner lists of `groups`, such as the partitions of topics. Nested calls of those would
 * begin 500 times 500 elements in one turn. The result has the answers of each group.
 */
export async function groupsInTurns<G, T, R>(
  turns: typeof inTurns,
  groups: readonly G[],
  elementsOf: (group: G) => readonly T[],
  context: Context,
  answer: (group: G, each: T) => R | Promise<R>,
): Promise<R[][]> {
  const lists = groups.map(elementsOf)
  const asked = lists.flatMap((elements, index) => elements.map((each) => ({ group: groups[index]!, each })))
  const answers = await turns(asked, context, ({ group, each }) => answer(group, each))
  let end = 0
  return lists.map(({ length }) => {
    end += length
    return answers.slice(end - length, end)
  })
}

/** `nextTurn` gets the answers of the last slice. */
async function inSlices<T, R>(
  asked: readonly T[],
  nextTurn: (answers: readonly R[]) => Promise<void>,
  answer: (each: T) => R | Promise<R>,
): Promise<R[]> {
  if (asked.length <= perTurn) return await Promise.all(asked.map(answer))
  const answers: R[] = []
  for (let first = 0; first < asked.length; first += perTurn) {
    if (first > 0) await nextTurn(answers.slice(-perTurn))
    answers.push(...(await Promise.all(asked.slice(first, first + perTurn).map(answer))))
  }
  return answers
}
