import { listText, partitionName } from '../../base/index.ts'
import { type Cluster, describeTiering, type TieringDescription } from '../../client/index.ts'
import { counted, durationText, sizeText } from '../output.ts'
import { type DoctorFinding, fail, ok, warn } from './finding.ts'

const check = 'tiering'
/** It allows for a failover, and for a few retries. */
const maxOverdueMs = 300_000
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
    ...brokers.flatMap(([id, { tieredReplicas }]) => uploadFindings(id, tieredReplicas)),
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

function uploadFindings(brokerId: number, replicas: TieringDescription['tieredReplicas']): DoctorFinding[] {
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
