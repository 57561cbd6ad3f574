import type { ConnectionFacts } from '../../network/index.ts'

/** Elements that are begun in one turn. */
const perTurn = 500

type Context = { readonly connection: Pick<ConnectionFacts, 'loop'> }

/**
 * Answers all of `asked` in order, a slice in each of the client's turns. Otherwise a request with 100,000 elements would
 * block other clients and allocate as many promises. Throws `ConnectionClosedError` if the client has gone.
 */
export function inTurns<T, R>(
  asked: readonly T[],
  { connection }: Context,
  answer: (each: T) => R | Promise<R>,
): Promise<R[]> {
  return inSlices(asked, () => connection.loop.nextReadTurn(), answer)
}

/** Like `inTurns`, for a request that changes something. It goes on when the client has gone. */
export function writeInTurns<T, R>(
  asked: readonly T[],
  { connection }: Context,
  answer: (each: T) => R | Promise<R>,
): Promise<R[]> {
  return inSlices(asked, () => connection.loop.nextTurn(), answer)
}

async function inSlices<T, R>(
  asked: readonly T[],
  nextTurn: () => Promise<void>,
  answer: (each: T) => R | Promise<R>,
): Promise<R[]> {
  if (asked.length <= perTurn) return await Promise.all(asked.map(answer))
  const answers: R[] = []
  for (let first = 0; first < asked.length; first += perTurn) {
    if (first > 0) await nextTurn()
    answers.push(...(await Promise.all(asked.slice(first, first + perTurn).map(answer))))
  }
  return answers
}
