import { expect, test } from 'vitest'
import { byteOrderMarkOf, decodeTextFile } from '../../../../src/foundation/base/index.ts'

const text = 'broker.rack=Köln\r\n'

test.each([
  ['UTF-8', Buffer.from(text), undefined],
  ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`), 'UTF-8'],
  ['Latin-1', Buffer.from(text, 'latin1'), undefined],
  ['UTF-16LE', Buffer.from(text, 'utf16le'), undefined],
  ['UTF-16BE', Buffer.from(text, 'utf16le').swap16(), undefined],
  ['UTF-16LE with a mark', Buffer.from(`\ufeff${text}`, 'utf16le'), 'UTF-16LE'],
  ['UTF-16BE with a mark', Buffer.from(`\ufeff${text}`, 'utf16le').swap16(), 'UTF-16BE'],
])('decodes %s', (_, bytes, marked) => {
  expect(decodeTextFile(bytes)).toBe(text)
  expect(byteOrderMarkOf(bytes)?.encoding).toBe(marked)
})

test('a Latin-1 line leaves the UTF-8 lines around it intact', () => {
  expect(decodeTextFile(Buffer.concat([Buffer.from('# für\n', 'latin1'), Buffer.from(text)]))).toBe(`# für\n${text}`)
})

test('decodes an empty file and a cut one', () => {
  expect(decodeTextFile(Buffer.alloc(0))).toBe('')
  expect(decodeTextFile(Buffer.from([0xff, 0xfe, 0x61, 0, 0x62]))).toBe('a\ufffd')
})
