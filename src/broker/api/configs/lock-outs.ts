import type { AlterConfigRequest } from '../../../control-plane/coordination/index.ts'
import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { ipAddressOf } from '../../../foundation/base/index.ts'
import { connectionLimitOf } from '../../../foundation/config/index.ts'
import type { RequestContext } from '../api.ts'

/**
 * The reason to refuse a change of the connection limits, if it bans its sender or a broker. The sender could not take it
 * back, and the broker could not replicate. The controller does not know the sender's address, so the broker checks this.
 */
export function lockOutProblem(
  request: AlterConfigRequest,
  { connection, services }: RequestContext,
): string | undefined {
  if (request.resourceType !== 'broker') return undefined
  const { image } = services.coordination
  const inherited = request.resourceName === '' ? [] : [...image.configs.of('broker', '')]
  const before = new Map([...inherited, ...image.configs.of('broker', request.resourceName)])
  const after = new Map([...inherited, ...textsAfter(request, image)])
  const isBanned = (address: string, texts: typeof before) =>
    connectionLimitOf(address, texts, services.config.values) === 0
  const getsBanned = (address: string) => isBanned(address, after) && !isBanned(address, before)
  const problemOf = (address: string, owner: string) =>
    `The connection limits would ban ${address}, ${owner}: expected at least 1 for it in max.connections.per.ip.overrides`
  if (getsBanned(connection.remoteAddress)) return problemOf(connection.remoteAddress, 'which sends this request')
  for (const { brokerId, endpoints } of image.cluster.size > 1 ? image.cluster.brokers() : []) {
    const banned = endpoints.find(({ host }) => ipAddressOf(host) !== undefined && getsBanned(host))
    if (banned !== undefined) return problemOf(banned.host, `the address of broker ${brokerId}`)
  }
  return undefined
}

/** A broker's dynamic settings after a request, without the changes to lists. */
export function textsAfter(
  { resourceName, replaces, changes }: AlterConfigRequest,
  { configs }: MetadataImage,
): Map<string, string> {
  const texts = new Map(replaces ? [] : configs.of('broker', resourceName))
  for (const [key, change] of changes) {
    if (typeof change === 'string') texts.set(key, change)
    else if (change === null) texts.delete(key)
  }
  return texts
}
