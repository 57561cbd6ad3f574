import { isJsonObject, type JsonObject, numberOf, parseSchemaJson } from '../json-text.ts'
import { Budget, checkDepth } from '../limits.ts'
import { inReference, invalidSchema, shown } from '../refusal.ts'
import type { SchemaSource } from '../types.ts'
import { type Constraints, canonicalJson, inPlaceChildren, type SchemaNode, valueTypes } from './node.ts'

export interface JsonSchema {
  readonly json: unknown
  readonly root: SchemaNode
  /** Each `$ref` whose target is neither in the schema nor in its references. */
  readonly unresolved: readonly string[]
}

/** Builds the graph of a schema. Ignores keywords with values of the wrong type, which the meta-schema refuses. */
export function compileJsonSchema({ text, dependencies }: SchemaSource): JsonSchema {
  const compiler = new Compiler()
  for (const { name, text: other } of dependencies) {
    inReference(name, () => compiler.addDocument(parseSchemaJson(other), name))
  }
  const json = parseSchemaJson(text)
  const root = compiler.addDocument(json, '')
  return { json, root, unresolved: compiler.link() }
}

let lastNodeId = 0

/** The schema `true`. */
export const anything = emptyNode({})
const nothing = emptyNode({ type: [] })

/** Makes relative names comparable. It is never opened. */
const defaultBase = 'schema://registry/'

interface Resource {
  readonly json: unknown
  readonly base: string
}

class Compiler {
  readonly #budget = new Budget('The schema is too complex')
  readonly #nodes = new Map<JsonObject, SchemaNode>()
  /** Documents, and subschemas with `$id` or an anchor, by absolute URL. */
  readonly #resources = new Map<string, Resource>()
  /** Documents by the name of their reference. */
  readonly #documents = new Map<string, Resource>()
  /** Nodes with `unevaluatedProperties: true`. It allows anything, but leaves nothing unevaluated for an outer schema. */
  readonly #evaluatingAll = new Set<SchemaNode>()
  readonly #refs: { readonly node: SchemaNode; readonly ref: string; readonly base: string }[] = []

  addDocument(json: unknown, name: string): SchemaNode {
    if (typeof json !== 'boolean' && !isJsonObject(json)) {
      throw invalidSchema(`The schema is ${shown(json)}: expected an object such as {"type": "string"}`)
    }
    const base = resolve(name, defaultBase).url
    this.#resources.set(base, { json, base })
    this.#documents.set(name, { json, base })
    return this.#node(json, base)
  }

  /** Connects each `$ref` to its target, and returns those without one. */
  link(): string[] {
    const unresolved: string[] = []
    // A target outside the known keywords is compiled here, and may add to the list.
    for (const { node, ref, base } of this.#refs) {
      const target = this.#target(ref, base)
      if (target !== undefined) node.allOf.push(target)
      else node.opaque.set(`$ref to ${ref}`, anything)
      if (target === undefined && !/^https?:\/\/json-schema\.org\//.test(ref)) unresolved.push(ref)
    }
    const isDone = new Map<SchemaNode, boolean>()
    for (const { node, ref } of this.#refs) refuseLoop(node, ref, isDone, 0)
    for (const node of this.#nodes.values()) this.#rewriteUnevaluated(node)
    return unresolved
  }

  #node(json: unknown, outerBase: string): SchemaNode {
    if (!isJsonObject(json)) return json === false ? nothing : anything
    const known = this.#nodes.get(json)
    if (known !== undefined) return known
    this.#budget.spend(10)
    const node = emptyNode(json)
    this.#nodes.set(json, node)
    const base = this.#register(json, outerBase)
    const child = (value: unknown) => this.#node(value, base)
    for (const key of ['$ref', '$recursiveRef', '$dynamicRef']) {
      if (typeof json[key] === 'string') this.#refs.push({ node, ref: json[key], base })
    }
    for (const [, each] of [...entriesOf(json.definitions), ...entriesOf(json.$defs)]) child(each)
    for (const each of listOf(json.allOf)) node.allOf.push(child(each))
    if (Array.isArray(json.anyOf)) node.anyOf = json.anyOf.map(child)
    if (Array.isArray(json.oneOf)) node.oneOf = json.oneOf.map(child)
    if (json.if !== undefined)
      node.condition = { test: child(json.if), ifValid: child(json.then), ifInvalid: child(json.else) }
    for (const key of ['not', 'additionalProperties', 'propertyNames', 'contains'] as const) {
      if (json[key] !== undefined) node[key] = child(json[key])
    }
    for (const key of ['properties', 'patternProperties'] as const) {
      for (const [name, each] of entriesOf(json[key])) node[key].set(name, child(each))
    }
    for (const [name, each] of [json.dependencies, json.dependentRequired, json.dependentSchemas].flatMap(entriesOf)) {
      const added = child(Array.isArray(each) ? { required: each } : each)
      const earlier = node.dependents.get(name)
      node.dependents.set(name, earlier === undefined ? added : { ...emptyNode({}), allOf: [earlier, added] })
    }
    const [prefix, rest] = Array.isArray(json.items)
      ? [json.items, json.additionalItems]
      : [json.prefixItems, json.items]
    for (const each of listOf(prefix)) node.prefixItems.push(child(each))
    if (rest !== undefined) node.items = child(rest)
    for (const key of ['unevaluatedProperties', 'unevaluatedItems']) {
      if (json[key] !== undefined && json[key] !== true) node.opaque.set(key, child(json[key]))
    }
    if (json.unevaluatedProperties === true) this.#evaluatingAll.add(node)
    return node
  }

  /** Notes the names under which `$ref` can find `json`. Returns the base URL of its content. */
  #register(json: JsonObject, outerBase: string): string {
    const id = json.$id ?? json.id
    const { url: base, fragment } =
      typeof id === 'string' ? this.#resolve(id, outerBase) : { url: outerBase, fragment: '' }
    const resource = { json, base: outerBase }
    if (base !== outerBase) this.#resources.set(base, resource)
    for (const anchor of [fragment, json.$anchor, json.$dynamicAnchor]) {
      if (typeof anchor === 'string' && anchor !== '') this.#resources.set(`${base}#${anchor}`, resource)
    }
    return base
  }

  #target(ref: string, base: string): SchemaNode | undefined {
    const { url, fragment } = this.#resolve(ref, base)
    const isAnchor = fragment !== '' && !fragment.startsWith('/')
    const [name] = ref.split('#')
    const resource = isAnchor
      ? this.#resources.get(`${url}#${fragment}`)
      : (this.#resources.get(url) ?? (name ? this.#documents.get(name) : undefined))
    if (resource === undefined) return undefined
    let { json } = resource
    for (const token of isAnchor ? [] : fragment.split('/').slice(1)) {
      const key = token.replaceAll('~1', '/').replaceAll('~0', '~')
      if (typeof json !== 'object' || json === null || !Object.hasOwn(json, key)) return undefined
      json = (json as JsonObject)[key]
    }
    if (typeof json !== 'boolean' && !isJsonObject(json)) return undefined
    return this.#node(json, this.#resources.has(url) ? url : resource.base)
  }

  #resolve(ref: string, base: string): ReturnType<typeof resolve> {
    this.#budget.spend(5 + (base.length >> 4))
    return resolve(ref, base)
  }

  /** Where the evaluated properties or items don't depend on the data, plain keywords say the same. */
  #rewriteUnevaluated(node: SchemaNode): void {
    const items = node.opaque.get('unevaluatedItems')
    if (items !== undefined && inPlaceChildren(node).length === 0 && node.contains === undefined) {
      node.items ??= items
      node.opaque.delete('unevaluatedItems')
    }
    const rest = node.opaque.get('unevaluatedProperties')
    if (rest === undefined) return
    const closed = { ...emptyNode({}), additionalProperties: rest }
    const applied = new Set([node])
    for (const each of applied) {
      this.#budget.spend(1 + each.allOf.length + each.properties.size + each.patternProperties.size)
      if (inPlaceChildren(each).length > each.allOf.length || (each !== node && each.opaque.size > 0)) return
      if (each.additionalProperties !== undefined || this.#evaluatingAll.has(each))
        closed.additionalProperties = anything
      for (const name of each.properties.keys()) closed.properties.set(name, anything)
      for (const pattern of each.patternProperties.keys()) closed.patternProperties.set(pattern, anything)
      for (const child of each.allOf) applied.add(child)
    }
    if ([...node.opaque.keys()].some((key) => key.startsWith('$ref'))) return
    node.allOf.push(closed)
    node.opaque.delete('unevaluatedProperties')
  }
}

/** Validation would never end if a schema applied itself to the same value. */
function refuseLoop(node: SchemaNode, ref: string, isDone: Map<SchemaNode, boolean>, depth: number): void {
  if (isDone.get(node) === true) return
  if (isDone.has(node)) {
    throw invalidSchema(
      `The $ref ${shown(ref)} leads into a loop: a schema may refer to itself only inside a property or item`,
    )
  }
  checkDepth(depth, `The $ref ${shown(ref)}`)
  isDone.set(node, false)
  for (const child of inPlaceChildren(node)) refuseLoop(child, ref, isDone, depth + 1)
  isDone.set(node, true)
}

function resolve(ref: string, base: string): { readonly url: string; readonly fragment: string } {
  const hash = ref.includes('#') ? ref.indexOf('#') : ref.length
  const name = ref.slice(0, hash)
  const url = name === '' ? base : (URL.parse(name, base)?.href ?? name)
  try {
    return { url, fragment: decodeURIComponent(ref.slice(hash + 1)) }
  } catch {
    return { url, fragment: ref.slice(hash + 1) } // A percent sign that escapes nothing.
  }
}

function emptyNode(json: JsonObject): SchemaNode {
  return {
    id: ++lastNodeId,
    hasDefault: json.default !== undefined,
    ...constraintsOf(json),
    allOf: [],
    properties: new Map(),
    patternProperties: new Map(),
    dependents: new Map(),
    prefixItems: [],
    opaque: new Map(),
  }
}

function constraintsOf(json: JsonObject): Constraints {
  const atLeast = (key: string, absent = 0) => numberOf(json[key]) ?? absent
  const atMost = (key: string) => numberOf(json[key]) ?? Infinity
  const names = [json.type].flat()
  const isAllowed = (type: string) =>
    names.includes(type) || (names.includes('number') && /integer|fraction/.test(type))
  const listed = Array.isArray(json.enum) ? json.enum.map(canonicalJson) : undefined
  const only = json.const === undefined ? undefined : [canonicalJson(json.const)]
  const values = only?.filter((value) => listed?.includes(value) ?? true) ?? listed
  return {
    types: json.type === undefined ? valueTypes : valueTypes.filter(isAllowed),
    values: values && new Set(values),
    minimum: atLeast('minimum', -Infinity),
    maximum: atMost('maximum'),
    // In draft 4 these two are flags on `minimum` and `maximum`.
    exclusiveMinimum: atLeast(json.exclusiveMinimum === true ? 'minimum' : 'exclusiveMinimum', -Infinity),
    exclusiveMaximum: atMost(json.exclusiveMaximum === true ? 'maximum' : 'exclusiveMaximum'),
    multipleOf: numberOf(json.multipleOf) || undefined,
    minLength: atLeast('minLength'),
    maxLength: atMost('maxLength'),
    pattern: typeof json.pattern === 'string' ? json.pattern : undefined,
    minItems: atLeast('minItems'),
    maxItems: atMost('maxItems'),
    uniqueItems: json.uniqueItems === true,
    minContains: atLeast('minContains', 1),
    maxContains: atMost('maxContains'),
    minProperties: atLeast('minProperties'),
    maxProperties: atMost('maxProperties'),
    required: listOf(json.required).filter((name) => typeof name === 'string'),
  }
}

function entriesOf(value: unknown): [string, unknown][] {
  return isJsonObject(value) ? Object.entries(value) : []
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}
