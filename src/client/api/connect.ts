/** The declarations of this file must not reach the engine's: they would take a third of the small package. */

import { createClientPlatform } from '../../foundation/platform/index.ts'
import { checkNodeVersion } from '../engine/index.ts'
import { connectOn } from './client.ts'
import type { Client, ClientOptions } from './types.ts'

/** Connects to a cluster. Rejects with a `ClientError` if no broker answers, or TLS or the login fails. */
export async function connect(options: ClientOptions): Promise<Client> {
  checkNodeVersion()
  return await connectOn(createClientPlatform(), options)
}
