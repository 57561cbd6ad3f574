import { expect, test } from 'vitest'
import { servedApis } from '../../../../../src/broker/api/index.ts'

test.each(servedApis)('$api.name has an ACL rule, and a per-resource rule names its request field', ({ access }) => {
  const { list, ...rule } = access
  expect(rule).not.toEqual({})
  if (list === undefined) expect(rule).not.toHaveProperty('each')
})
