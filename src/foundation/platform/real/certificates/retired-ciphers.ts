/** Ciphers of encrypted keys that OpenSSL 3 has only in its legacy provider. Node fails on them as on a wrong password. */
const algorithms = {
  DES: ['2a864886f70d010501', '2a864886f70d010503', '2a864886f70d01050a', '2b0e030207'],
  RC2: [
    '2a864886f70d010504',
    '2a864886f70d010506',
    '2a864886f70d01050b',
    '2a864886f70d010c0105',
    '2a864886f70d010c0106',
    '2a864886f70d0302',
  ],
  RC4: ['2a864886f70d010c0101', '2a864886f70d010c0102'],
}

/** The algorithm comes before the encrypted data, and within this many bytes. */
const headerBytes = 160

/** The name of such a cipher if `key` uses one. `key` is PEM text, or PKCS#8 in DER. */
export function retiredCipherOf(key: string | Buffer): string | undefined {
  if (typeof key === 'string' && key.includes('DEK-Info')) return /DEK-Info: (DES|RC2)-CBC,/.exec(key)?.[1]
  const der = typeof key === 'string' ? Buffer.from(key.replace(/-----.*?-----/g, ''), 'base64') : key
  const has = (oid: string) =>
    der.subarray(0, headerBytes).includes(Buffer.of(6, oid.length / 2, ...Buffer.from(oid, 'hex')))
  return Object.entries(algorithms).find(([, oids]) => oids.some(has))?.[0]
}
