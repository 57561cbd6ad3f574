import {
  type ClusterDescription,
  describeCluster,
  downNodesText,
  missingVoteText,
  type NodeDescription,
} from '../../client/engine/index.ts'
import { addressText, counted } from '../../foundation/base/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes } from '../exit.ts'
import { note, show, table } from '../terminal/output.ts'
import { memberRows, progressColumns } from '../terminal/quorum-rows.ts'
import { printable } from '../terminal/table.ts'

export interface ClusterOptions extends ClusterCommandOptions {
  readonly apis?: boolean
  readonly check?: boolean
}

/** The nodes, the partitions' state and the quorum of a cluster. */
export async function cluster(options: ClusterOptions): Promise<void> {
  await withCluster(options, async (connected) => {
    const description = await describeCluster(connected)
    await show(options, description, () => textOf(description, options.apis === true))
    const problems = options.check === true ? problemsOf(description) : []
    if (description.quorumFault !== null) {
      problems.push(`${description.quorumFault}. Until then the leaders and replicas shown may be out of date`)
    }
    if (problems.length === 0) return
    note(`rookery: ${problems.join('; ')}`)
    process.exitCode = exitCodes.error
  })
}

function problemsOf({ nodes, downNodes, fullNodes, nodesWithoutVote, partitions }: ClusterDescription): string[] {
  const unreachable = nodes.filter(({ id, fault: problem }) => problem !== null && !downNodes.includes(id))
  const inState = (state: string, { length }: readonly unknown[]) =>
    length === 0 ? [] : [`${counted(length, 'partition')} ${length === 1 ? 'is' : 'are'} ${state}`]
  return [
    ...(downNodes.length === 0 ? [] : [downNodesText(downNodes, fullNodes)]),
    ...nodesWithoutVote.map(voteText),
    ...unreachable.map(({ id }) => `Node ${id} is unreachable`),
    ...inState('offline', partitions.offline),
    ...inState('unreadable', partitions.failed),
    ...inState('under-replicated', partitions.underReplicated),
  ]
}

function voteText(id: number): string {
  const { summary, advice } = missingVoteText(id)
  return `${summary}. ${advice}`
}

/** `3 nodes`, or `2 of 3 nodes`. Controllers without the broker role count too. */
function nodeCountText({ nodes, downNodes, quorum }: ClusterDescription): string {
  const all = new Set([...downNodes, ...[...nodes, ...(quorum?.voters ?? [])].map(({ id }) => id)]).size
  return `${downNodes.length === 0 ? '' : `${all - downNodes.length} of `}${counted(all, 'node')}`
}

function textOf(description: ClusterDescription, withApis: boolean): string {
  const { clusterId, controllerId, nodes, quorum, downNodes, fullNodes, nodesWithoutVote } = description
  const controller = controllerId === null ? 'no controller' : `controller ${controllerId}`
  const parts = [
    `Cluster ${printable(clusterId ?? '(no id)')}: ${nodeCountText(description)}, ${controller}\n\n`,
    nodesText(nodes),
    downNodes.length === 0 ? '' : `${downNodesText(downNodes, fullNodes)}\n`,
    ...nodesWithoutVote.map((id) => `${voteText(id)}\n`),
    '\n',
    partitionsText(description),
  ]
  if (quorum !== null) parts.push('\n', quorumText(quorum))
  if (withApis) parts.push('\n', apisText(nodes))
  return parts.join('')
}

function nodesText(nodes: readonly NodeDescription[]): string {
  const nodeTable = table(
    [
      { title: 'NODE', value: (node) => node.id },
      { title: 'ADDRESS', value: (node) => addressText(node) },
      { title: 'RACK', value: (node) => node.rack },
      { title: 'LEADS', value: (node) => node.leads },
      { title: 'REPLICAS', value: (node) => node.replicas },
      { title: 'APIS', value: (node) => (node.fault === null ? Object.keys(node.versions).length : null) },
      { title: 'METADATA VERSION', value: (node) => node.features['metadata.version'] ?? null },
      { title: 'REACHED', value: (node) => (node.fault === null ? 'yes' : 'no') },
      { title: 'VERSION', value: (node) => node.version },
    ],
    nodes,
  )
  const problems = nodes.filter(({ fault: problem }) => problem !== null)
  return nodeTable + problems.map(({ id, fault: problem }) => `Node ${id}: ${printable(problem ?? '')}\n`).join('')
}

function partitionsText({ partitions: health }: ClusterDescription): string {
  const { topics, partitions, offline, failed, underReplicated } = health
  const head = `${counted(topics, 'topic')}, ${counted(partitions, 'partition')}`
  const failedText = failed.length > 0 ? `${failed.length} failed, ` : ''
  return [
    `${head}: ${offline.length} offline, ${failedText}${underReplicated.length} under-replicated\n`,
    ...(offline.length > 0 ? [`  Offline           ${namesText(offline)}\n`] : []),
    ...failed.slice(0, 20).map(({ error }) => `  Failed            ${printable(error)}\n`),
    ...(failed.length > 20 ? [`  Failed            and ${failed.length - 20} more\n`] : []),
    ...(underReplicated.length > 0 ? [`  Under-replicated  ${namesText(underReplicated)}\n`] : []),
  ].join('')
}

/** Shortens a list of names. The JSON output has all of them. */
function namesText(names: readonly string[]): string {
  const shown = names.slice(0, 20).join(' ')
  return printable(names.length > 20 ? `${shown} and ${names.length - 20} more` : shown)
}

function quorumText(quorum: NonNullable<ClusterDescription['quorum']>): string {
  const { leaderId, leaderEpoch, highWatermark } = quorum
  const head = `Quorum: leader ${leaderId} in epoch ${leaderEpoch}, high watermark ${highWatermark}\n`
  return (
    head +
    table(
      [
        { title: 'NODE', value: (member) => member.id },
        { title: 'ROLE', value: (member) => member.role },
        ...progressColumns,
      ],
      memberRows(quorum),
    )
  )
}

/** Versions by API and levels of features, a column for each node. */
function apisText(nodes: readonly NodeDescription[]): string {
  const names = [...new Set(nodes.flatMap(({ versions }) => Object.keys(versions)))]
  const columns = nodes.map(({ id, versions }) => ({
    title: `NODE ${id}`,
    value: (name: string) => {
      const range = versions[name]
      return range === undefined ? null : `${range[0]} to ${range[1]}`
    },
  }))
  const features = [...new Set(nodes.flatMap((node) => Object.keys(node.features)))]
  const levels = nodes.map(({ id, features: level }) => ({
    title: `NODE ${id}`,
    value: (name: string) => level[name] ?? null,
  }))
  return [
    table([{ title: 'API', value: (name: string) => name }, ...columns], names),
    '\n',
    table([{ title: 'FEATURE', value: (name: string) => name }, ...levels], features),
  ].join('')
}
