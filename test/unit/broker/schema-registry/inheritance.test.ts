import { expect, test } from 'vitest'
import { withInherited } from '../../../../src/broker/schema-registry/inheritance.ts'
import { SchemaState } from '../../../../src/foundation/schemas/topic/index.ts'

test("a new version gets the defaults and overrides that Confluent's registry stored, and its own number", () => {
  const state = new SchemaState()
  const content = { type: 'AVRO', text: '"int"', references: [] } as const
  const rules = (expr: string, ...names: string[]) => ({ domainRules: names.map((name) => ({ name, expr })) })
  const first = { ...content, subject: 's', version: 1, id: 1, isDeleted: false }
  for (const { key, value } of [
    ...state.recordsToSet('CONFIG', null, { defaultRuleSet: rules('default', 'a', 'b'), defaultMetadata: null }),
    ...state.recordsToSet('CONFIG', 's', { overrideRuleSet: rules('override', 'c') }),
    ...state.recordsToPut({
      ...first,
      ruleSet: rules('own', 'b', 'c'),
      metadata: { properties: { 'confluent:version': '1' } },
    }),
    ...state.recordsToPut({ ...first, version: 2, id: 2, isDeleted: true }),
  ]) {
    state.apply({ key: Buffer.from(key), value: Buffer.from(value!) })
  }
  expect(withInherited(state, 's', 3, content)).toEqual({
    ...content,
    metadata: { properties: { 'confluent:version': '3' } },
    ruleSet: {
      domainRules: [
        { name: 'a', expr: 'default' },
        { name: 'b', expr: 'own' },
        { name: 'c', expr: 'override' },
      ],
    },
  })
})
