import type { ClusterDescription } from '../../../client/engine/index.ts'
import { link } from './address.ts'
import type { Responses } from './calls.ts'
import { sizeText } from './format.ts'
import { Badge, Meter, Prose } from './parts.tsx'
import { type Column, Table } from './table.tsx'

type Directory = Responses['disks']['directories'][number]

export interface NodeState {
  readonly id: number
  /** Null if it is not known. */
  readonly isUp: boolean | null
  /** Missing unless the node is a broker that clients are told of. */
  readonly node?: ClusterDescription['nodes'][number] | undefined
}

export function nodeStatesOf({ nodes, downNodes }: ClusterDescription): NodeState[] {
  const ids = [...new Set([...nodes.map(({ id }) => id), ...downNodes])].sort((left, right) => left - right)
  return ids.map((id) => {
    const node = nodes.find((each) => each.id === id)
    return { id, node, isUp: node?.fault === null && !downNodes.includes(id) }
  })
}

interface NodesProps {
  readonly states: readonly NodeState[]
  readonly addresses: Responses['home']['addresses']
  readonly directories: readonly Directory[] | undefined
  /** Shows only the state and the disk. */
  readonly isBrief?: boolean
}

export function Nodes({ states, addresses, directories = [], isBrief }: NodesProps) {
  const rows = states.map((state) => {
    const own = directories.filter(({ brokerId }) => brokerId === state.id)
    // Directories may share a disk, so their space cannot be added up. The fullest one fails first.
    const [fullest] = own.toSorted((left, right) => (usedShare(right) ?? 2) - (usedShare(left) ?? 2))
    return { ...state, bytes: bytesOf(own), fullest }
  })
  const columns: Column<(typeof rows)[number]>[] = [
    {
      title: 'Node',
      value: ({ id }) => id,
      cell: ({ id, node }) => (
        <>
          {node ? <a href={link('broker', { id: String(id) })}>Node {id}</a> : `Node ${id}`}
          <small class="minor">{addresses[id]}</small>
        </>
      ),
    },
    {
      title: 'State',
      class: 'wrap',
      value: ({ isUp }) => Number(isUp),
      cell: ({ isUp, node }) => (
        <>
          {/* A node that has just answered is up, even if the metadata stands still. */}
          {isUp === null ? (
            <Badge>Unknown</Badge>
          ) : (
            <span class={isUp ? 'badge good' : 'badge bad'}>{isUp ? 'Up' : 'Down'}</span>
          )}
          {/* The second sentence is advice for the command line. */}
          <small>
            <Prose text={node?.fault?.split('. ')[0] ?? ''} />
          </small>
        </>
      ),
    },
    { title: 'Rack', class: 'minor', value: ({ node }) => node?.rack },
    { title: 'Leads', class: 'number minor', value: ({ node }) => node?.leads },
    { title: 'Replicas', class: 'number minor', value: ({ node }) => node?.replicas },
    { title: 'Size', class: 'number', value: ({ bytes }) => bytes, cell: ({ bytes }) => sizeText(bytes) },
    {
      title: 'Disk used',
      class: 'number',
      value: ({ fullest }) => fullest && usedShare(fullest),
      cell: ({ fullest }) => diskCell(fullest),
    },
  ]
  const shown = isBrief ? columns.filter(({ title }) => ['Node', 'State', 'Disk used'].includes(title)) : columns
  return <Table label="Nodes" rows={rows} columns={shown} />
}

/** The sum over all nodes. It lacks those that are down, or have not told their disks. */
export function onDiskText(states: readonly NodeState[], directories: readonly Directory[] = []): string {
  const isWhole = states.every(({ id }) => directories.some(({ brokerId }) => brokerId === id))
  return (isWhole || directories.length === 0 ? '' : 'At least ') + sizeText(bytesOf(directories))
}

function bytesOf(directories: readonly Directory[] = []): number | null {
  return directories.length === 0 ? null : directories.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** The used part of a directory's disk, from 0 to 1. */
export function usedShare({ totalBytes, freeBytes }: Directory): number | null {
  return totalBytes && freeBytes !== null ? 1 - freeBytes / totalBytes : null
}

export function diskCell(directory: Directory | undefined) {
  if (directory?.isOffline) return <Badge tone="bad">Offline</Badge>
  const used = directory && usedShare(directory)
  if (directory === undefined || typeof used !== 'number') return '–'
  return (
    <>
      <Meter label="Disk used" part={used} whole={1} tone={directory.space === 'enough' ? 'accent' : 'bad'} />
      <small>
        {sizeText(directory.freeBytes)} free<span class="minor"> of {sizeText(directory.totalBytes)}</span>
      </small>
    </>
  )
}
