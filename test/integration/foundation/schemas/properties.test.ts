/** ROOKERY_SCHEMA_PAIRS sets the number of random pairs. */
import { Ajv2019 } from 'ajv/dist/2019.js'
import avsc from 'avsc'
import { expect, test } from 'vitest'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { compress, recode } from '../../../../src/foundation/protocol/index.ts'
import { createSchemaEngine } from '../../../../src/foundation/schemas/index.ts'
import { Prng } from '../../../simulation/simulator/platform/prng.ts'
import { scaled } from '../../../support/scale.ts'
import { randomAvro, randomDocument, randomJsonSchema, similarPair } from '../../../support/schemas/random-schemas.ts'
import { engine, parsed, reasonsOf, refusalOf, resultOf, sourceOf } from '../../../support/schemas/schemas.ts'

const pairCount = scaled(600, 'ROOKERY_SCHEMA_PAIRS')
const seeds = Array.from({ length: pairCount }, (_, seed) => seed)

const random = new Prng(1, 'documents')
const documents = [...new Set(Array.from({ length: 4000 }, () => JSON.stringify(randomDocument(random))))].map((text) =>
  JSON.parse(text),
)
const ajv = new Ajv2019({ strict: false, validateSchema: false, addUsedSchema: true, code: { optimize: false } })
const validatorOf = (text: string) => ajv.compile(JSON.parse(text))

test('no document is valid for the writer alone if two JSON Schemas are compatible', { tags: 'long' }, async () => {
  let compatibleCount = 0
  for (const seed of seeds) {
    const [reader, writer] = similarPair(seed, (choose) => sourceOf('JSON', randomJsonSchema(choose)))
    expect(await reasonsOf(sourceOf('JSON', ` ${reader.text}`), reader), `seed ${seed} with itself`).toEqual([])
    if (reader.text === writer.text || (await reasonsOf(reader, writer)).length > 0) continue
    compatibleCount++
    const [reads, writes] = [validatorOf(reader.text), validatorOf(writer.text)]
    const lost = documents.find((document) => writes(document) && !reads(document))
    expect(lost, `seed ${seed}\nreader ${reader.text}\nwriter ${writer.text}\n`).toBeUndefined()
  }
  expect(compatibleCount).toBeGreaterThan(pairCount / 10)
})

test('encoding with a JSON Schema takes the documents that ajv takes', async () => {
  for (const seed of seeds.slice(0, pairCount / 6)) {
    const [source] = similarPair(seed, (choose) => sourceOf('JSON', randomJsonSchema(choose)))
    await parsed(source)
    const isValid = validatorOf(source.text)
    for (const document of documents.filter((_, index) => index % 30 === seed % 30)) {
      const json = JSON.stringify(document)
      expect((await engine.encode({ source, json })).ok, `${json} for ${source.text}`).toBe(isValid(document))
    }
  }
})

test('random Avro values of avsc decode, and encode to bytes that avsc reads as the same value', async () => {
  let checkedCount = 0
  for (const seed of seeds) {
    const [source] = similarPair(seed, (choose) => sourceOf('AVRO', randomAvro(choose)))
    let type: avsc.Type
    let payload: Buffer
    try {
      const withoutDefaults = JSON.parse(source.text, (key, value) => (key === 'default' ? undefined : value))
      type = avsc.Type.forSchema(withoutDefaults, { wrapUnions: true })
      payload = type.toBuffer(type.random())
    } catch {
      continue // An empty union, or a recursive type without a finite value.
    }
    const decoded = await engine.decode({ source, payload })
    if (!decoded.ok && decoded.reason !== 'invalid-data') continue
    const json = await resultOf(Promise.resolve(decoded))
    // Random bytes can exceed the precision of a decimal.
    if (source.text.includes('decimal')) continue
    const again = Buffer.from(await resultOf(engine.encode({ source, json })))
    expect(type.fromBuffer(again), `${json} for ${source.text}`).toEqual(type.fromBuffer(payload))
    checkedCount++
  }
  expect(checkedCount).toBeGreaterThan(pairCount / 2)
})

test('decompression in the same worker pool does not wait for a queue of hard schemas', async () => {
  const { offload } = createRealPlatform()
  const source = sourceOf('AVRO', { type: 'array', items: 'null' })
  const payload = Buffer.from('80b4891300', 'hex') // 20 million nulls
  const running: Promise<unknown>[] = []
  let mostAtOnce = 0
  const counted = {
    run: (async (task, input) => {
      const result = offload.run(task, input)
      mostAtOnce = Math.max(mostAtOnce, running.push(result))
      return await result.finally(() => running.pop())
    }) as typeof offload.run,
  }
  const engines = [createSchemaEngine(counted), createSchemaEngine(counted)]
  const refusals = Promise.all([...engines, ...engines].map((each) => refusalOf(each.decode({ source, payload }))))
  expect(
    String(await recode(compress('gzip', Buffer.from('text')), { from: 'gzip', to: 'none', maxBytes: 100 }, offload)),
  ).toBe('text')
  expect(new Set(await refusals)).toEqual(
    new Set(['limit-exceeded: The data has too many values: the limit is 1000000 steps']),
  )
  expect(mostAtOnce, 'workers that schemas occupied').toBe(1)
})
