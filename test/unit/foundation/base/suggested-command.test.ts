import { expect, test } from 'vitest'
import { nameText, noSafeCommand, suggested } from '../../../../src/foundation/base/index.ts'

test.each([
  ['billing', 'billing'],
  ['red-old blue-billing', "'red-old blue-billing'"],
  ['a;echo $((1+1))', "'a;echo $((1+1))'"],
  ['~root', "'~root'"],
  ['=ls', "'=ls'"],
  ["anna's", `"anna's"`],
])('a suggested command has the name %j as one argument', (name, word) => {
  expect(suggested`rookery groups delete ${name}`).toBe(`rookery groups delete ${word}`)
})

test.each(['', '--all', 'red-*', 'a`b', 'a\nb', 'a\u202eb', 'a\u00a0b', 'a  b', 'a\\', "';$(id)", 'a\u2019;b'])(
  'no command is suggested for the name %j',
  (name) => expect(suggested`rookery groups delete ${name}`).toBe(noSafeCommand),
)

test('no command is suggested if its option would read a name as several, or as another', () => {
  expect(suggested`rookery acls add --${'topic'} ${'red-a,blue-pay'}`).toBe(noSafeCommand)
  expect(suggested`rookery acls add --user ${'User:admin'}`).toBe(noSafeCommand)
  expect(suggested`rookery acls add --user ${'CN=a,O=b'}`).toBe('rookery acls add --user CN=a,O=b')
})

test('a list in a suggested command repeats its option, and a setting may be negative', () => {
  expect(suggested`x ${['a', 'b']} --topic ${['c', 'd']} --set k=${-1}`).toBe('x a b --topic c --topic d --set k=-1')
})

test('a name in a sentence cannot pass for a command', () => {
  expect(nameText('a`rm x`\n')).toBe('a\ufffdrm x\ufffd\ufffd')
})
