import type { Network } from './ports.ts'

/** The addresses of a name that stands for several machines, sorted. None for one machine, and undefined if the look-up fails. */
export async function machinesOf(network: Network, host: string): Promise<readonly string[] | undefined> {
  const addresses = [...new Set(await network.addressesOf?.(host))].sort()
  if (addresses.length === 0) return undefined
  // One address of IPv4 and one of IPv6 are one machine, and connecting by name picks the one that works.
  const familyCount = new Set(addresses.map((address) => address.includes(':'))).size
  return addresses.length > familyCount ? addresses : []
}
