import type { Watcher, ZooKeeperSession } from './client/session.ts'

/** A view of the session in which the znode `root` is "/". */
export function chrooted(session: ZooKeeperSession, root: string): ZooKeeperSession {
  if (root === '') return session
  const outer = (path: string) => (path === '/' ? root : root + path)
  const inner = (path: string) => path.slice(root.length) || '/'
  // The client tells watchers apart by identity.
  const watchers = new WeakMap<Watcher, Watcher>()
  const translated = (watch: Watcher | undefined) => {
    if (watch !== undefined && !watchers.has(watch)) watchers.set(watch, (event, path) => watch(event, inner(path)))
    return watch && watchers.get(watch)
  }
  return {
    id: session.id,
    timeoutMs: session.timeoutMs,
    get state() {
      return session.state
    },
    async create(path, data, mode) {
      const created = await session.create(outer(path), data, mode)
      return { ...created, path: inner(created.path) }
    },
    delete: (path, version) => session.delete(outer(path), version),
    setData: (path, data, version) => session.setData(outer(path), data, version),
    exists: (path, watch) => session.exists(outer(path), translated(watch)),
    getData: (path, watch) => session.getData(outer(path), translated(watch)),
    getChildren: (path, watch) => session.getChildren(outer(path), translated(watch)),
    multi: (operations) =>
      session.multi(operations.map((operation) => ({ ...operation, path: outer(operation.path) }))),
    sync: (path) => session.sync(outer(path)),
    close: () => session.close(),
  }
}
