import { type Cluster, describeTiering, type TieringDescription } from '../../client/engine/index.ts'
import { counted, listText, partitionName, suggested } from '../../foundation/base/index.ts'
import { durationText, sizeText } from '../terminal/output.ts'
import { type DoctorFinding, fail, ok, warn } from './finding.ts'

type Replicas = TieringDescription['tieredReplicas']

const check = 'tiering'
/** It allows for a failover, and for a few retries. */
const maxOverdueMs = 300_000
const maxDeleteOverdueMs = 3_600_000
const maxListedIds = 5

/** No finding for a cluster without tiered storage. A broker that does not respond is named by other checks. */
export async function checkTiering(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const described = new Map<number, TieringDescription>()
  const ask = async (id: number) => described.set(id, await describeTiering(cluster, id, false))
  await Promise.allSettled([...cluster.addresses.keys()].map(ask))
  // A listing costs a request for each 1,000 objects, so only one broker makes it.
  const [lister] = [...described].find(([, { store }]) => store.url !== '') ?? []
  if (lister === undefined) return []
  const { store } = await describeTiering(cluster, lister, true)
  const brokers = [...described].sort(([left], [right]) => left - right)
  const problems = [
    ...differingStores(brokers),
    ...brokers.flatMap(([id, description]) => brokerFindings(id, description)),
    ...versioningFindings(brokers),
    ...storeFindings(lister, store),
  ]
  if (problems.length > 0) return problems
  const led = brokers.flatMap(([, { tieredReplicas }]) => tieredReplicas.filter(({ isLeader }) => isLeader))
  const bytes = led.reduce((sum, { remoteSize }) => sum + remoteSize, 0)
  return [
    ok(check, `${store.url} holds ${sizeText(bytes)} of ${counted(led.length, 'partition')}; no upload is overdue`),
  ]
}

function differingStores(brokers: readonly (readonly [number, TieringDescription])[]): DoctorFinding[] {
  // The brokers may mount a shared directory at different paths.
  if (new Set(brokers.map(([, { store }]) => (store.url.startsWith('/') ? '/' : store.url))).size === 1) return []
  const stores = brokers.map(([id, { store }]) => `broker ${id} has ${store.url || 'none'}`).join(', ')
  const advice = 'Give all the same remote.log.storage.url and remote.log.storage.system.enable=true'
  return [warn(check, `The brokers have different stores: ${stores}`, advice)]
}

function brokerFindings(brokerId: number, { store, tieredReplicas }: TieringDescription): DoctorFinding[] {
  if (store.wrongStore !== '') {
    const advice =
      'It keeps its segments meanwhile. Correct its remote.log.storage.url, or mount the directory. If only that empty object is lost, create it again'
    const overdue = tieredReplicas.filter(({ overdueMs }) => overdueMs > maxOverdueMs)
    return [fail(check, `Broker ${brokerId}: ${store.wrongStore}`, advice), ...uploadFindings(brokerId, overdue)]
  }
  const whole = tieredReplicas.filter(({ holeEndOffset, overdueMs }) => holeEndOffset < 0 || overdueMs > maxOverdueMs)
  return [...holeFindings(tieredReplicas), ...uploadFindings(brokerId, whole), ...deletionFindings(tieredReplicas)]
}

function holeFindings(replicas: Replicas): DoctorFinding[] {
  const holed = replicas.filter(({ holeEndOffset }) => holeEndOffset >= 0)
  return holed.map((replica) => {
    const { topic, partition, holeStartOffset, holeEndOffset } = replica
    const lacks = `The store lacks offsets ${holeStartOffset} to ${holeEndOffset - 1} of ${partitionName(replica)}`
    const command = suggested`rookery topics delete-records ${topic} --partition ${partition} --before ${holeEndOffset}`
    return fail(
      check,
      `${lacks}, so readers wait there`,
      `Put the objects back, or give up all records before the gap's end. This shows the plan, and --execute carries it out: ${command}`,
    )
  })
}

function deletionFindings(replicas: Replicas): DoctorFinding[] {
  const [worst] = replicas.toSorted((left, right) => right.deleteOverdueMs - left.deleteOverdueMs)
  if (worst === undefined || worst.deleteOverdueMs <= maxDeleteOverdueMs) return []
  const message = `Expired objects of ${partitionName(worst)} have waited ${durationText(worst.deleteOverdueMs)} for their deletion`
  return [warn(check, message, 'Check that the store allows deletions, and that every replica is running')]
}

function versioningFindings(brokers: readonly (readonly [number, TieringDescription])[]): DoctorFinding[] {
  const [, versioned] = brokers.find(([, { store }]) => store.keepsDeleted) ?? []
  if (versioned === undefined) return []
  const advice = 'Switch versioning off, or add a lifecycle rule that removes noncurrent versions'
  return [warn(check, `${versioned.store.url} is versioned, so deleted objects still take space`, advice)]
}

function uploadFindings(brokerId: number, replicas: Replicas): DoctorFinding[] {
  const troubled = replicas.filter(({ overdueMs, error }) => overdueMs > maxOverdueMs || error !== '')
  const [worst] = troubled.toSorted((left, right) => right.overdueMs - left.overdueMs)
  if (worst === undefined) return []
  const subject = `${partitionName(worst)}${troubled.length > 1 ? ` and ${troubled.length - 1} more` : ''}`
  const cause = worst.error === '' ? '' : `: ${worst.error}`
  if (worst.overdueMs <= maxOverdueMs) {
    const message = `Broker ${brokerId} had an error of the store for ${subject}${cause}`
    return [warn(check, message, 'The broker retries. Check the store if this stays')]
  }
  const waiting = sizeText(troubled.reduce((sum, { copyLagBytes }) => sum + copyLagBytes, 0))
  const message = `Uploads of ${subject} on broker ${brokerId} are ${durationText(worst.overdueMs)} overdue, and ${waiting} wait${cause}`
  return [fail(check, message, 'The disk fills meanwhile. Check the store, its credentials and the limit of uploads')]
}

function storeFindings(
  brokerId: number,
  { url, error, unknownTopicIds }: TieringDescription['store'],
): DoctorFinding[] {
  if (error !== '') return [warn(check, `Broker ${brokerId} could not list ${url}: ${error}`, 'Check the store')]
  if (unknownTopicIds.length === 0) return []
  const more = unknownTopicIds.length - maxListedIds
  const ids = listText([...unknownTopicIds.slice(0, maxListedIds), ...(more > 0 ? [`${more} more`] : [])])
  const advice =
    'Those of a topic that was just deleted go by themselves. Delete others by hand if nobody needs them, in tiered/<cluster id>/<topic id>/'
  return [warn(check, `${url} has objects of topics that this cluster does not know: ${ids}`, advice)]
}
