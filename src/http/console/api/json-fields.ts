// The page imports this file too, so it must need nothing of Node.
//
// Fields are read from the text of JSON. Parsing would round long numbers, and would build the whole value to get one
// field. Text that is cut short or invalid gives the fields before the error.

/** A name, an index, or `everyItem`. */
export type Step = string | number
export type FieldPath = readonly Step[]

export const everyItem = -1
export const maxSteps = 16
export const maxColumns = 12
/** A name that needs no quotes in a path. */
export const plainName = /[\p{L}\p{N}_$@][\p{L}\p{N}_$@-]*/u

const wholePlainName = new RegExp(`^${plainName.source}$`, 'u')

/** `customer.name`, `items[0].sku`, `items[*].sku`, `"unit price"` */
export function pathText(path: FieldPath): string {
  return path
    .map((step, index) => {
      if (typeof step === 'number') return `[${step === everyItem ? '*' : step}]`
      return (index === 0 ? '' : '.') + (wholePlainName.test(step) ? step : JSON.stringify(step))
    })
    .join('')
}

export function hasFields(text: string): boolean {
  return /^\s*[[{]/.test(text)
}

/** The JSON text of each value at `path`. One pass over the text. */
export function valuesAt(json: string, path: FieldPath): string[] {
  const found: string[] = []
  const visit = (start: number, depth: number): number => {
    const wanted = path[depth]
    if (wanted !== undefined) {
      return forEachMember(json, start, (step, position) =>
        step === wanted || (wanted === everyItem && typeof step === 'number')
          ? visit(position, depth + 1)
          : endOfValue(json, position),
      )
    }
    const end = endOfValue(json, start)
    if (end > start) found.push(json.slice(start, end))
    return end
  }
  visit(afterBlanks(json, 0), 0)
  return found
}

/** Adds the paths of the plain values to `samples`, each with its first value that is not null, up to `maxCount`. */
export function collectFields(json: string, samples: Map<string, string>, maxCount: number): void {
  const visit = (start: number, path: FieldPath): number => {
    if (path.length < maxSteps && (json[start] === '{' || json[start] === '[')) {
      return forEachMember(json, start, (step, position) =>
        visit(position, [...path, typeof step === 'number' ? everyItem : step]),
      )
    }
    const end = endOfValue(json, start)
    const name = pathText(path)
    if (samples.has(name) ? samples.get(name) === 'null' : samples.size < maxCount) {
      samples.set(name, json.slice(start, end))
    }
    return end
  }
  if (hasFields(json)) visit(afterBlanks(json, 0), [])
}

/** The fields in which loggers and log shippers put a line's text. */
const logTextNames = ['message', 'msg', 'log']

/** The text of a log line, which may come after hundreds of bytes that all lines share. */
export function logTextOf(json: string): string | undefined {
  return logTextNames.flatMap((name) => valuesAt(json, [name]).flatMap((value) => stringOf(value) ?? []))[0]
}

/** The content of a JSON string. Undefined for any other value. */
export function stringOf(json: string): string | undefined {
  if (json[0] !== '"') return undefined
  if (!json.includes('\\')) return json.slice(1, json.endsWith('"') ? -1 : undefined)
  try {
    return JSON.parse(json) as string
  } catch {
    return json.slice(1) // it is cut short, or has an invalid escape
  }
}

/** Visits the members of an object or a list. `visit` returns the end of the member, and this the end of the value. */
function forEachMember(json: string, start: number, visit: (step: Step, position: number) => number): number {
  const isObject = json[start] === '{'
  if (!isObject && json[start] !== '[') return endOfValue(json, start)
  let position = afterBlanks(json, start + 1)
  for (let index = 0; position < json.length; index++) {
    if (json[position] === '}' || json[position] === ']') return position + 1
    let step: Step = index
    if (isObject) {
      const nameEnd = endOfValue(json, position)
      const name = stringOf(json.slice(position, nameEnd))
      const colon = afterBlanks(json, nameEnd)
      if (name === undefined || json[colon] !== ':') break
      step = name
      position = afterBlanks(json, colon + 1)
    }
    position = afterBlanks(json, visit(step, position))
    if (json[position] === ',') position = afterBlanks(json, position + 1)
    else if (json[position] !== '}' && json[position] !== ']') break
  }
  return json.length
}

function endOfValue(json: string, start: number): number {
  let depth = 0
  for (let position = start; position < json.length; position++) {
    const character = json[position]!
    if (character === '"') {
      for (position++; position < json.length && json[position] !== '"'; position++) {
        if (json[position] === '\\') position++
      }
      if (depth === 0) return Math.min(position + 1, json.length)
    } else if (character === '{' || character === '[') depth++
    else if (character === '}' || character === ']') {
      if (depth === 0) return position
      if (--depth === 0) return position + 1
    } else if (depth === 0 && (character === ',' || character <= ' ')) return position
  }
  return json.length
}

function afterBlanks(json: string, start: number): number {
  let position = start
  while (json.charCodeAt(position) <= 32) position++
  return position
}
