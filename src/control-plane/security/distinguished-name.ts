/**
 * Writes a certificate's subject as Java's `X500Principal.getName()` does (RFC 2253), since ACLs hold that text.
 * Node's `subject` won't do: it loses the encoded form that Java prints for attributes such as e-mail addresses.
 */

/** A DER element. */
interface Element {
  readonly tag: number
  readonly content: Buffer
  readonly encoded: Buffer
}

const keywords: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC',
}

const tags = { utf8: 0x0c, printable: 0x13, teletex: 0x14, ia5: 0x16, general: 0x1b, bmp: 0x1e, version: 0xa0 }

/** Throws if `certificate` is not in DER. */
export function distinguishedNameOf(certificate: Buffer): string {
  const signed = elementsOf(elementsOf(certificate)[0]!.content)[0]!
  // Serial number, algorithm, issuer, validity, subject (RFC 5280, 4.1).
  const subject = elementsOf(signed.content).filter(({ tag }) => tag !== tags.version)[4]!
  const names = elementsOf(subject.content).map(({ content }) => elementsOf(content).map(attributeText).join('+'))
  return names.reverse().join(',')
}

function attributeText({ content }: Element): string {
  const [type, value] = elementsOf(content) as [Element, Element]
  const oid = oidOf(type.content)
  const keyword = keywords[oid]
  const text = keyword === undefined ? undefined : stringOf(value)
  return `${keyword ?? oid}=${text === undefined ? `#${value.encoded.toString('hex')}` : escaped(text)}`
}

function stringOf({ tag, content }: Element): string | undefined {
  if (tag === tags.utf8) return content.toString('utf8')
  if (tag === tags.bmp) return Buffer.from(content).swap16().toString('utf16le')
  return [tags.printable, tags.teletex, tags.ia5, tags.general].includes(tag) ? content.toString('latin1') : undefined
}

function escaped(text: string): string {
  return text
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^[ \r]+|[ \r]+$/g, (blanks) => blanks.replace(/./gs, '\\$&'))
}

function oidOf(bytes: Buffer): string {
  const arcs: bigint[] = []
  let arc = 0n
  for (const byte of bytes) {
    arc = (arc << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    // The first number holds two arcs.
    if (arcs.length === 0) arcs.push(...(arc < 80n ? [arc / 40n, arc % 40n] : [2n, arc - 80n]))
    else arcs.push(arc)
    arc = 0n
  }
  return arcs.join('.')
}

function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = []
  for (let position = 0; position < bytes.length;) {
    const first = bytes.readUInt8(position + 1)
    const lengthBytes = first < 0x80 ? 0 : first - 0x80
    const start = position + 2 + lengthBytes
    const end = start + (first < 0x80 ? first : bytes.readUIntBE(position + 2, lengthBytes))
    elements.push({
      tag: bytes[position]!,
      content: bytes.subarray(start, end),
      encoded: bytes.subarray(position, end),
    })
    position = end
  }
  return elements
}
