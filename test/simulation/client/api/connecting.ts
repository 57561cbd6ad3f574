import { RookeryError } from '../../../../src/foundation/base/index.ts'
import { nodeNames } from '../../simulator/cluster/world.ts'
import type { Client } from '../../simulator/node/client.ts'
import { serverPort } from '../../simulator/node/server.ts'

export const bootstrapServers = nodeNames.map((name) => `${name}:${serverPort}`).join()

/** A program that cannot connect is started again. */
export async function untilConnected<T>(actor: Client, connect: () => Promise<T>): Promise<T> {
  for (; ; await actor.sleep(200)) {
    try {
      return await connect()
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
    }
  }
}
