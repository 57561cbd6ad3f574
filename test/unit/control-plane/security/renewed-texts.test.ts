import { expect, test } from 'vitest'
import { withRenewedTexts } from '../../../../src/control-plane/security/renewed-texts.ts'

test.each([
  ['user=a\nsecret=new', 'new'],
  ['user=a', 'old'],
])('a password from a file that now has %j is %s', async (content, text) => {
  const keyStore = { password: { text: 'old', parts: [{ path: 'secrets', property: 'secret' }] } }
  const renewed = await withRenewedTexts({ keyStore } as never, { readFile: async () => Buffer.from(content) })
  expect(renewed.keyStore).toMatchObject({ password: { text } })
})
