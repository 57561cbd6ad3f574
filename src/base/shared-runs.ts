/**
 * Lets callers share the runs of `work`, one run at a time. A caller gets the result of a run that began after its call, so
 * the result is never older than the question.
 */
export function sharedRuns<T>(work: () => Promise<T>): () => Promise<T> {
  let current: Promise<unknown> = Promise.resolve()
  let next: Promise<T> | undefined
  const begin = (): Promise<T> => {
    next = undefined
    const run = work()
    current = run
    return run
  }
  return () => {
    next ??= current.then(begin, begin)
    return next
  }
}
