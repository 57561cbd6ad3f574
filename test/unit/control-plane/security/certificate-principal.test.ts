import type { X509Certificate } from 'node:crypto'
import { expect, test } from 'vitest'
import { certificatePrincipal } from '../../../../src/control-plane/security/index.ts'
import {
  type PrincipalRule,
  parsePrincipalRules,
} from '../../../../src/foundation/config/security/tls-principal-rules.ts'
import { certificateOf } from './certificates.ts'

const app = certificateOf([
  { shortName: 'O', value: 'Shop' },
  { shortName: 'CN', value: 'App' },
])

function nameOf(certificate: X509Certificate, rules = 'DEFAULT'): string {
  const principal = certificatePrincipal(certificate, parsePrincipalRules(rules) as PrincipalRule[])
  return 'close' in principal ? 'refused' : principal.name
}

test.each([
  ['DEFAULT', 'CN=App,O=Shop'],
  ['RULE:CN=(\\w+),.*/$1/', 'App'],
  ['RULE:CN=(\\w+),.*/$1/L,DEFAULT', 'app'],
  ['RULE:CN=Other/x/,RULE:CN=(\\w+),.*/$1/U', 'APP'],
  ['RULE:CN=App/admin/', 'refused'],
])('the rules %s map CN=App,O=Shop to %s', (rules, name) => {
  expect(nameOf(app, rules)).toBe(name)
})

test.each([
  ['2.5.4.3', 0x0c, ' é,O=Shop\0 ', 'CN=\\ é\\,O\\=Shop\\00\\ '],
  ['2.5.4.3', 0x1e, 'Ω', 'CN=Ω'],
  ['2.5.4.3', 0x12, '1', 'CN=#120131'],
  ['0.9.2342.19200300.100.1.25', 0x16, 'x'.repeat(200), `DC=${'x'.repeat(200)}`],
  ['1.2.840.113549.1.9.1', 0x16, 'a@b', '1.2.840.113549.1.9.1=#1603614062'],
  ['2.0.16384', 0x13, 'a', '2.0.16384=#130161'],
])('the attribute %s with string type %i is written as in Java', (type, valueTagClass, value, name) => {
  expect(nameOf(certificateOf([{ type, valueTagClass, value }]))).toBe(name)
})

test('a client is anonymous without a certificate or rules, and refused if its certificate is not in DER', () => {
  expect(certificatePrincipal(undefined, ['DEFAULT'])).toMatchObject({ name: 'ANONYMOUS' })
  expect(certificatePrincipal(app, undefined)).toMatchObject({ name: 'ANONYMOUS' })
  expect(nameOf({ raw: Buffer.from('3080', 'hex') } as X509Certificate)).toBe('refused')
})
