import { ResultCode } from '../../../src/control-plane/coordination/zookeeper/client/jute.ts'
import type { Operation, Stat } from '../../../src/control-plane/coordination/zookeeper/client/session.ts'
import type { WatchEvent } from '../../../src/control-plane/coordination/zookeeper/client/watches.ts'

export interface Znode extends Stat {
  readonly data: Buffer | null
  /** The transaction that last changed the list of children. */
  readonly pzxid: number
  /** Children ever created. The next sequential child gets this number. */
  readonly createdCount: number
}

export type ZnodeEvent = readonly [event: WatchEvent, path: string]

export interface Applied {
  readonly path: string
  readonly znode: Znode
  readonly events: readonly ZnodeEvent[]
}

const blank: Znode = {
  data: null,
  czxid: 0,
  mzxid: 0,
  pzxid: 0,
  mtimeMs: 0,
  version: 0,
  ephemeralOwner: 0n,
  childCount: 0,
  createdCount: 0,
}

/** ZooKeeper's data model: znodes, changed by atomic transactions. */
export class ZnodeTree {
  /** The last transaction. It starts in epoch 1, as a real ensemble does, so that it needs more than 32 bits. */
  zxid = 2 ** 32
  readonly znodes = new Map<string, Znode>([['/', blank]])
  readonly #children = new Map<string, Set<string>>()
  #undo: [path: string, before: Znode | undefined][] = []

  /** Newest first: ZooKeeper promises no order, and callers must not rely on one. */
  childrenOf(path: string): string[] {
    return [...(this.#children.get(path) ?? [])].reverse()
  }

  copy(): ZnodeTree {
    const copy = new ZnodeTree()
    copy.zxid = this.zxid
    for (const [path, znode] of this.znodes) copy.#store(path, znode)
    return copy
  }

  /** Applies all operations, or none and returns the failure. */
  transact(
    operations: readonly Operation[],
    sessionId: bigint,
    nowMs: number,
  ): Applied[] | { code: number; index: number } {
    this.zxid++
    this.#undo = []
    const results: Applied[] = []
    for (const [index, operation] of operations.entries()) {
      const result =
        operation.type === 'create' ? this.#create(operation, sessionId, nowMs) : this.#update(operation, nowMs)
      if (typeof result === 'number') {
        for (const [path, before] of this.#undo.reverse()) this.#store(path, before)
        return { code: result, index }
      }
      results.push(result)
    }
    return results
  }

  #create(
    { path: prefix, data, mode }: Operation & { type: 'create' },
    sessionId: bigint,
    mtimeMs: number,
  ): Applied | number {
    if (!prefix.startsWith('/')) return ResultCode.badArguments
    const parentPath = parentOf(prefix)
    const parent = this.znodes.get(parentPath)
    if (parent === undefined) return ResultCode.noNode
    const path = mode?.endsWith('sequential') ? prefix + String(parent.createdCount).padStart(10, '0') : prefix
    if (this.znodes.has(path)) return ResultCode.nodeExists
    if (/\/\.{0,2}(?:\/|$)|\p{Cc}/u.test(path)) return ResultCode.badArguments
    if (parent.ephemeralOwner !== 0n) return ResultCode.noChildrenForEphemerals
    const { zxid } = this
    const ephemeralOwner = mode?.startsWith('ephemeral') ? sessionId : 0n
    const znode = {
      ...blank,
      data: data && Buffer.from(data),
      czxid: zxid,
      mzxid: zxid,
      pzxid: zxid,
      mtimeMs,
      ephemeralOwner,
    }
    this.#change(path, znode)
    this.#change(parentPath, {
      ...parent,
      pzxid: zxid,
      childCount: parent.childCount + 1,
      createdCount: parent.createdCount + 1,
    })
    return {
      path,
      znode,
      events: [
        ['created', path],
        ['children-changed', parentPath],
      ],
    }
  }

  #update(operation: Exclude<Operation, { type: 'create' }>, mtimeMs: number): Applied | number {
    const { path, version = -1 } = operation
    const znode = this.znodes.get(path)
    if (znode === undefined) return ResultCode.noNode
    if (version !== -1 && version !== znode.version) return ResultCode.badVersion
    if (operation.type === 'check') return { path, znode, events: [] }
    if (operation.type === 'setData') {
      const data = operation.data && Buffer.from(operation.data)
      const changed = { ...znode, data, mzxid: this.zxid, mtimeMs, version: znode.version + 1 }
      this.#change(path, changed)
      return { path, znode: changed, events: [['data-changed', path]] }
    }
    if (path === '/') return ResultCode.badArguments
    if (znode.childCount > 0) return ResultCode.notEmpty
    const parentPath = parentOf(path)
    const parent = this.znodes.get(parentPath)!
    this.#change(path, undefined)
    this.#change(parentPath, { ...parent, pzxid: this.zxid, childCount: parent.childCount - 1 })
    return {
      path,
      znode,
      events: [
        ['deleted', path],
        ['children-changed', parentPath],
      ],
    }
  }

  #change(path: string, znode: Znode | undefined): void {
    this.#undo.push([path, this.znodes.get(path)])
    this.#store(path, znode)
  }

  #store(path: string, znode: Znode | undefined): void {
    const name = path.slice(path.lastIndexOf('/') + 1)
    const siblings = this.#children.get(parentOf(path)) ?? new Set()
    if (znode === undefined) {
      this.znodes.delete(path)
      siblings.delete(name)
      return
    }
    this.znodes.set(path, znode)
    if (path !== '/') this.#children.set(parentOf(path), siblings.add(name))
  }
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}
