import { json } from 'node:stream/consumers'
import { getHeapSnapshot } from 'node:v8'

interface Snapshot {
  readonly snapshot: { readonly meta: { node_fields: string[]; node_types: [string[]]; edge_types: [string[]] } }
  readonly nodes: number[]
  readonly edges: number[]
  readonly strings: string[]
}

/**
 * Caches with a fixed bound that a short run does not reach: recent records, entries of Raft, windows of quantiles, and the time
 * index of the active segment. That one gains more entries on a slow machine, where more batches have a timestamp of their own.
 */
const bounded =
  /#tail\.#runs|#ring\.#tails|#log\.#entries|#storage\.#crcs|#(older|newer)\.values|^times\.entries\.#bytes$/

/** The live bytes of this thread, by the last three properties on the shortest path to them. Compiled code is left out. */
export async function bytesByHolder(): Promise<Record<string, number>> {
  const { snapshot, nodes, edges, strings } = (await json(getHeapSnapshot())) as Snapshot
  const {
    node_fields: fields,
    node_types: [nodeTypes],
    edge_types: [edgeTypes],
  } = snapshot.meta
  const field = (node: number, name: string) => nodes[node * fields.length + fields.indexOf(name)]!
  const firstEdges = [0]
  for (let node = 0; node < nodes.length / fields.length; node++)
    firstEdges.push(firstEdges[node]! + 3 * field(node, 'edge_count'))
  const paths = new Map<number, string[]>([[0, []]])
  const sums = new Map<string, number>()
  for (const [node, path] of paths) {
    const type = nodeTypes[field(node, 'type')]
    if (type === 'code' || type === 'object shape') continue
    const holder = path.join('.')
    if (type !== 'hidden' && type !== 'synthetic' && holder !== '')
      sums.set(holder, (sums.get(holder) ?? 0) + field(node, 'self_size'))
    for (let at = firstEdges[node]!; at < firstEdges[node + 1]!; at += 3) {
      const [kind, target] = [edgeTypes[edges[at]!], edges[at + 2]! / fields.length]
      if (kind === 'weak' || paths.has(target)) continue
      const isNamed = kind === 'property' || kind === 'context'
      paths.set(
        target,
        isNamed ? [...path.slice(-2), strings[edges[at + 1]!]!.slice(0, 30).replace(/\d+/g, 'N')] : path,
      )
    }
  }
  return Object.fromEntries([...sums].filter(([holder, bytes]) => bytes > 1000 && !bounded.test(holder)))
}
