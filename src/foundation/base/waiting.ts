/** The longest delay of a Node timer. A longer one fires at once. */
export const maxTimerMs = 2 ** 31 - 1

/** Settles as `promise` does, or rejects with the signal's reason if that is aborted first. Leaves no listener behind. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const giveUp = () => reject(signal.reason)
    if (signal.aborted) giveUp()
    signal.addEventListener('abort', giveUp)
    promise.finally(() => signal.removeEventListener('abort', giveUp)).then(resolve, reject)
  })
}

/** Like `Promise.all`, but it rejects only when all have settled, with the first error in their order. */
export async function allFinished<T>(work: readonly Promise<T>[]): Promise<T[]> {
  return (await Promise.allSettled(work)).map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })
}
