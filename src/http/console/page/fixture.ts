import type { RecordJson } from '../../../client/engine/index.ts'

/** Input for `rookery produce --json`. Partition and time are left out, so that it fits any topic. */
export function jsonLines(records: readonly RecordJson[]): string {
  return records
    .map(
      ({ key, keyBase64, value, valueBase64, headers }) =>
        `${JSON.stringify({ key, keyBase64, value, valueBase64, headers })}\n`,
    )
    .join('')
}

/** A call of kafkajs's producer that writes the same bytes. */
export function producerCall(records: readonly RecordJson[]): string {
  const messages = records.map(({ key, keyBase64, value, valueBase64, headers }) => {
    const fields = [`key: ${literal(key, keyBase64)}`, `value: ${literal(value, valueBase64)}`]
    if (headers !== undefined) fields.push(`headers: ${headersLiteral(headers)}`)
    return `    {\n${fields.map((field) => `      ${field},\n`).join('')}    },\n`
  })
  return `await producer.send({\n  topic: ${literal(records[0]?.topic)},\n  messages: [\n${messages.join('')}  ],\n})\n`
}

/** The ways in which `producerCall` falls short for these records, because kafkajs takes headers as an object. */
export function kafkajsLimitsOf(records: readonly RecordJson[]): string[] {
  const lists = records.map(({ headers = [] }) => headers)
  const isReordered = (headers: (typeof lists)[number]) =>
    Object.values(Object.groupBy(headers, ({ key }) => key))
      .flat()
      .some((header, index) => header !== headers[index])
  return [
    ...(lists.flat().some(({ value }) => value === null)
      ? ['kafkajs cannot send a header whose value is null, so this call fails.']
      : []),
    ...(lists.some(isReordered) ? ['kafkajs groups headers by name, so this call writes them in another order.'] : []),
  ]
}

function headersLiteral(headers: NonNullable<RecordJson['headers']>): string {
  const fields = [...Map.groupBy(headers, ({ key }) => key)].map(([name, all]) => {
    const values = all.map(({ value, valueBase64 }) => literal(value, valueBase64)).join(', ')
    return `${name === '__proto__' ? `[${literal(name)}]` : literal(name)}: ${all.length > 1 ? `[${values}]` : values}`
  })
  return `{ ${fields.join(', ')} }`
}

/** Single quotes keep JSON values readable. */
function literal(text: string | null | undefined, base64?: string): string {
  if (base64 !== undefined) return `Buffer.from('${base64}', 'base64')`
  if (typeof text !== 'string') return 'null'
  return `'${JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'")}'`
}
