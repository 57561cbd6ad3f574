import { systemCodeOf } from '../../errors.ts'
import type { LookUp } from '../../ports.ts'

/** Asks the system's resolver, as `net.connect` does. Never rejects. */
export async function lookUpInSystem(host: string): Promise<Omit<LookUp, 'durationMs'>> {
  const { promises, ADDRCONFIG } = process.getBuiltinModule('node:dns')
  try {
    const found = await promises.lookup(host, { all: true, hints: process.platform === 'win32' ? 0 : ADDRCONFIG })
    return { addresses: found.map(({ address }) => address) }
  } catch (error) {
    return { addresses: [], systemCode: systemCodeOf(error) }
  }
}
