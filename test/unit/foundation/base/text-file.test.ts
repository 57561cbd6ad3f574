import { expect, test } from 'vitest'
import { commentLines, decodeTextFile } from '../../../../src/foundation/base/index.ts'

const text = 'broker.rack=Köln\r\n'
const latin1 = (content: string) => Buffer.from(content, 'latin1')

test.each(['', '\ufeff'])('decodes UTF-8, and drops its byte order mark %j', (mark) => {
  expect(decodeTextFile(Buffer.from(mark + text))).toBe(text)
  expect(decodeTextFile(Buffer.from(mark))).toBe('')
})

test.each([
  ['Latin-1', latin1(text)],
  ['UTF-16LE', Buffer.from(text, 'utf16le')],
  ['UTF-16BE', Buffer.from('a=b', 'utf16le').swap16()],
  ['UTF-16LE with a mark', Buffer.from(`\ufeff# a\n${text}`, 'utf16le')],
])('refuses %s', (_, bytes) => {
  expect(() => decodeTextFile(bytes, commentLines)).toThrow('line 1 is not UTF-8: save the file as UTF-8')
})

test('keeps a replacement character that a UTF-8 file really has', () => {
  const schema = '{"type":"string","doc":"K\ufffdln"}'
  expect(decodeTextFile(Buffer.from(schema))).toBe(schema)
})

test('a stray byte is harmless only in a comment', () => {
  expect(decodeTextFile(Buffer.concat([latin1(' # für\r\n'), Buffer.from(text)]), commentLines)).toBe(
    ` # f?r\r\n${text}`,
  )
  expect(() => decodeTextFile(latin1('# für\r\na=b\r\nc=ü'), commentLines)).toThrow('line 3 ')
  expect(() => decodeTextFile(latin1('password=a\\\r\n#ü'), commentLines)).toThrow('line 2 ')
  expect(() => decodeTextFile(latin1('#ü'))).toThrow('line 1 ')
})
