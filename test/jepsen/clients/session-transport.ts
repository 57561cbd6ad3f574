import { KafkaClientError } from '../../../src/foundation/network/index.ts'
import type { Target, Transport } from '../transactions/transport.ts'
import { pause, type Session } from './session.ts'

/** Connects a transactional client to real nodes. */
export function sessionTransport(session: Session): Transport {
  const { world } = session
  const coordinators = new Map<string, number | undefined>()
  const nodeFor = async (target: Target): Promise<number | undefined> => {
    if ('partition' in target) return (await session.leader(target.partition))?.id
    const key = JSON.stringify(target)
    const id =
      coordinators.get(key) ??
      (await ('group' in target ? session.coordinator(target.group) : session.coordinator(target.transactionalId, 1)))
    coordinators.set(key, id)
    return id
  }
  return {
    async request(api, version, body, target) {
      const id = await nodeFor(target)
      const client = id === undefined ? undefined : await session.connection(id).catch(() => undefined)
      return await client?.request(api, version, body).catch((error: unknown) => {
        if (error instanceof KafkaClientError) return undefined
        throw error
      })
    },
    onRefused(target) {
      if ('partition' in target) session.forgetLeader(target.partition)
      else coordinators.delete(JSON.stringify(target))
    },
    sleep: pause,
    nowMs: Date.now,
    random: world.random,
    isDraining: () => world.isDraining,
    isOver: () => world.isOver,
  }
}

/** Sends every request to node `id`, whether it leads or not. */
export function replicaTransport(session: Session, id: number): Transport {
  return {
    ...sessionTransport(session),
    request: async (api, version, body) => await (await session.connection(id)).request(api, version, body),
  }
}
