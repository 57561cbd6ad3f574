let loading: Promise<typeof import('./zookeeper/index.ts')> | undefined

/** Loads ZooKeeper mode once. A simulation calls it before it runs, because an import takes real time. */
export function loadZooKeeperMode(): NonNullable<typeof loading> {
  loading ??= import('./zookeeper/index.ts')
  return loading
}
