import type { AlterConfigRequest, AlterConfigResult } from '../../../control-plane/coordination/index.ts'
import { listenerOfStoreKey } from '../../../foundation/config/index.ts'
import type { ApiServices } from '../services.ts'
import { textsAfter } from './lock-outs.ts'

/**
 * Alters configs. Only this broker can read its key stores and trust stores, so it checks changes to them before the
 * controller is asked. As in Kafka, setting a store to its current path reloads it.
 */
export async function alterWithCertificates(
  requests: readonly AlterConfigRequest[],
  validateOnly: boolean,
  services: ApiServices,
  signal: AbortSignal,
): Promise<AlterConfigResult[]> {
  const refusals = await Promise.all(requests.map((request) => refusalOf(request, services)))
  const accepted = requests.filter((_request, index) => refusals[index] === undefined)
  const options = { timeoutMs: services.config.values.requestTimeoutMs, validateOnly, signal }
  const results = accepted.length === 0 ? [] : await services.coordination.admin.alterConfigs(accepted, options)
  if (!validateOnly && accepted.some((request) => storeKeysOf(request).length > 0))
    await services.certificates?.reload()
  let next = 0
  return refusals.map((message) =>
    message === undefined ? results[next++]! : { ok: false, reason: 'invalid-request', message },
  )
}

function storeKeysOf({ resourceType, changes }: AlterConfigRequest): string[] {
  return resourceType === 'broker' ? [...changes.keys()].filter((key) => listenerOfStoreKey(key) !== undefined) : []
}

async function refusalOf(
  request: AlterConfigRequest,
  { coordination, certificates }: ApiServices,
): Promise<string | undefined> {
  const keys = storeKeysOf(request)
  if (keys.length === 0) return undefined
  const texts = textsAfter(request, coordination.image)
  if (request.resourceName !== '') return await certificates?.refusalOf(keys, texts)
  const key = keys.find((each) => texts.has(each))
  return key && `${key} cannot be a cluster-wide default: set it for each broker`
}
