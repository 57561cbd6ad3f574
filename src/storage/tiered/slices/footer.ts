/**
 * The last bytes of a slice. Numbers are big-endian.
 *
 *              format 1 (backups)                                     format 2 (tiered storage)
 *     uint32   position of the last batch; their size without one     position of the table
 *     uint32   CRC-32C of the batches                                 CRC-32C of the table
 *     uint16   1                                                      2
 *     4 bytes  "RKSL"                                                 "RKSL"
 */
export interface Footer {
  readonly position: number
  readonly crc: number
  readonly version: number
}

export const footerBytes = 14
/** Unless one batch, or one chunk that a backup has fetched, is larger. */
export const maxSliceBytes = 16 * 1024 * 1024
const magic = 'RKSL'

export function encodeFooter({ position, crc, version }: Footer): Buffer {
  const footer = Buffer.alloc(footerBytes)
  footer.writeUInt32BE(position, 0)
  footer.writeUInt32BE(crc, 4)
  footer.writeUInt16BE(version, 8)
  footer.write(magic, 10, 'latin1')
  return footer
}

/** Undefined if `tail` does not end with a footer. */
export function decodeFooter(tail: Buffer): Footer | undefined {
  const footer = tail.subarray(-footerBytes)
  if (footer.length !== footerBytes || footer.toString('latin1', 10) !== magic) return undefined
  return { position: footer.readUInt32BE(0), crc: footer.readUInt32BE(4), version: footer.readUInt16BE(8) }
}
