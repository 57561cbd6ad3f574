import type { MetadataImage } from '../../../../src/control-plane/metadata/index.ts'
import { saltPassword, scramKeys, scramMechanisms } from '../../../../src/foundation/protocol/index.ts'
import { imageOf } from '../metadata/support.ts'

export const scram = scramMechanisms[0]!

/** Metadata with one user of SCRAM-SHA-256. */
export async function imageWithUser(name: string, password: string): Promise<MetadataImage> {
  const [salt, iterations] = [Buffer.from('salt'), 4096]
  const keys = scramKeys(scram, await saltPassword(scram, password, salt, iterations))
  return imageOf({
    type: 'UserScramCredential',
    name,
    mechanism: scram.id,
    salt: salt.toString('base64'),
    iterations,
    ...keys,
  })
}
