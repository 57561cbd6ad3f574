import { createHmac } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import {
  decoyVerifier,
  proveScramPassword,
  ScramServer,
  saltPassword,
  scramKeys,
  scramMechanisms,
} from '../../../../../src/foundation/protocol/index.ts'

// The example of RFC 7677, section 3.
const [sha256] = scramMechanisms
const nonce = 'rOprNGfwEbeRWgbNEkqO'
const serverNonce = '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'
const salt = 'W22ZaJ0SNY7soEsUEjb6gQ=='
const first = `n,,n=user,r=${nonce}`
const challenge = `r=${nonce}${serverNonce},s=${salt},i=4096`
const final = `c=biws,r=${nonce}${serverNonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`
const signature = 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4='

const salted = await saltPassword(sha256, 'pencil', Buffer.from(salt, 'base64'), 4096)
const verifier = { salt, iterations: 4096, ...scramKeys(sha256, salted) }

describe('a SCRAM client', () => {
  async function run(...replies: string[]): Promise<string[]> {
    const sent: string[] = []
    const send = async (message: Buffer) => Buffer.from(replies[sent.push(String(message)) - 1]!)
    await proveScramPassword(sha256, { username: 'user', password: 'pencil', nonce }, send)
    return sent
  }

  test("sends the RFC's messages", async () => {
    expect(await run(challenge, signature)).toEqual([first, final])
  })

  test.each([
    ['signature is wrong', challenge, signature.replace('6', '7')],
    ['malformed', challenge.replace(nonce, 'other'), signature],
    ['1 SCRAM iterations', challenge.replace('4096', '1'), signature],
    ['2000000000 SCRAM iterations', challenge.replace('4096', '2000000000'), signature],
  ])('refuses a server: %s', async (reason, ...replies) => {
    await expect(run(...replies)).rejects.toThrow(reason)
  })
})

describe('a SCRAM server', () => {
  const server = new ScramServer(sha256, Buffer.from(first), serverNonce)

  function withRightProof(start: string): Buffer {
    const signed = `${first.slice(3)},${challenge},${start}`
    const mask = createHmac('sha256', Buffer.from(verifier.storedKey, 'base64')).update(signed).digest()
    const key = createHmac('sha256', salted).update('Client Key').digest()
    return Buffer.from(`${start},p=${Buffer.from(key.map((byte, i) => byte ^ mask[i]!)).toString('base64')}`)
  }

  test("sends the RFC's messages", () => {
    expect(String(server.challenge(verifier))).toBe(challenge)
    expect(String(server.verify(Buffer.from(final), verifier))).toBe(signature)
  })

  test('accepts the doubled nonce of older librdkafka', () => {
    expect(server.verify(withRightProof(`c=biws,r=${nonce}${nonce}${serverNonce}`), verifier)).toBeDefined()
  })

  test.each(['n,a=user,', 'n,,'])('accepts the header %s in the last message after an authorization id', (header) => {
    const named = new ScramServer(sha256, Buffer.from(first.replace('n,,', 'n,a=user,')), serverNonce)
    const finalWith = (text: string) => withRightProof(`c=${btoa(text)},r=${nonce}${serverNonce}`)
    expect(named.verify(finalWith(header), verifier)).toBeDefined()
    expect(() => named.verify(finalWith('n,a=admin,'), verifier)).toThrow('header')
  })

  test('refuses another nonce or header, even with the right proof', () => {
    expect(() => server.verify(withRightProof(`c=biws,r=${nonce}`), verifier)).toThrow('nonce')
    expect(() => server.verify(withRightProof(`c=eSws,r=${nonce}${serverNonce}`), verifier)).toThrow('header')
  })

  test.each(['=', 'AAAA', 'A'.repeat(43), 'A'.repeat(200)])('refuses the proof %s', (proof) => {
    const message = Buffer.from(final.replace(/,p=.*/, `,p=${proof}`))
    expect(server.verify(message, verifier)).toBeUndefined()
    expect(server.verify(message, decoyVerifier(sha256, 'user', verifier))).toBeUndefined()
  })

  test('unescapes the user name', () => {
    expect(new ScramServer(sha256, Buffer.from('n,,n=a=2Cb=3D2C,r=x'), 'y').username).toBe('a,b=2C')
  })
})
