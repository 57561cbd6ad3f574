/** Above all IPv6 addresses, so that a block holds addresses of one family. */
const ipv4Flag = 1n << 128n

/** A range of addresses as `ipAddressOf` numbers them. Both ends are included. */
export interface IpRange {
  readonly first: bigint
  readonly last: bigint
}

/** An address as a number, whatever its spelling. Undefined for other text. */
export function ipAddressOf(text: string): bigint | undefined {
  const [address = ''] = text.split('%', 1)
  if (!/^[0-9a-f:.]{2,45}$/i.test(address) || !/[:.]/.test(address)) return undefined
  const url = `tcp://[${address.includes(':') ? address : `::ffff:${address}`}]`
  if (!URL.canParse(url)) return undefined
  const halves = new URL(url).hostname.slice(1, -1).split('::')
  const [head = '', tail = ''] = halves.map((half) =>
    half.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, '0')),
  )
  const value = BigInt(`0x${head}${tail.padStart(32 - head.length, '0')}`)
  return value >> 32n === 0xffffn ? value | ipv4Flag : value
}

/** Reads one address, or a block such as `10.0.0.0/8`. */
export function ipRangeOf(text: string): IpRange | undefined {
  const [, host = '', prefix] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const address = ipAddressOf(host)
  const freeBits = prefix === undefined ? 0 : (host.includes(':') ? 128 : 32) - Number(prefix)
  if (address === undefined || freeBits < 0) return undefined
  const mask = (1n << BigInt(freeBits)) - 1n
  return { first: address & ~mask, last: address | mask }
}
