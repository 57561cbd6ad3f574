let loading: Promise<typeof import('./data-threads.ts')> | undefined

/** Loads the data threads once. A simulation calls it before it runs, because an import takes real time. */
export function loadDataThreads(): NonNullable<typeof loading> {
  loading ??= import('./data-threads.ts')
  return loading
}
