/** Changes of schemas. They are requests to this node's registry, so its rules and the visitor's ACLs apply. */

import { anonymous } from '../../../control-plane/security/index.ts'
import { UsageError } from '../../../foundation/base/index.ts'
import type { SchemaType } from '../../../foundation/schemas/index.ts'
import { configOf, levels } from '../../../foundation/schemas/topic/index.ts'
import { consoleClientId } from '../../../foundation/telemetry/index.ts'
import type { CallContext } from './call.ts'
import { currentSchemas } from './decoding.ts'
import type { Input } from './input.ts'
import { detailsOf, type VersionDetails } from './schemas.ts'
import { CallRefusedError, visitorOf } from './visitor.ts'

interface SchemaPreview {
  /** The version that has this schema already. */
  readonly sameVersion: number | null
  /** Violations of the subject's compatibility level. */
  readonly problems: readonly string[]
  /** The schema as the registry would store it, so that it can be compared with `latest`. */
  readonly text: string
  /** Null for a new subject. */
  readonly latest: VersionDetails | null
  /** Always false, since a new version inherits metadata and rules. Scripts may still read it. */
  readonly dropsRules: false
}

/** Says what `registerSchema` would do. */
export async function previewSchema(input: Input, context: CallContext): Promise<SchemaPreview> {
  const request = await registryOf(input, context)
  const [path, body] = [subjectPath(input), schemaBody(input)]
  const check = `/compatibility${path}/versions?verbose=true`
  const { messages } = await request<{ messages: string[] }>('POST', check, body)
  const same = await request<{ version: number }>('POST', path, body).catch((error: unknown) => {
    if (error instanceof CallRefusedError && error.status === 404) return undefined
    throw error
  })
  const { state } = await currentSchemas(context)
  const latest = state.versions(input.text('subject')).findLast(({ isDeleted }) => !isDeleted)
  const { createSchemaEngine } = await import('../../../foundation/schemas/index.ts')
  const source = state.sourceOf({
    type: body.schemaType as SchemaType,
    text: String(body.schema),
    references: body.references,
  })
  const { normalize } = configOf(state, input.text('subject'))
  const parsed = await createSchemaEngine(context.platform.offload).parse({ source, normalize })
  return {
    text: parsed.ok ? parsed.value.storedText : source.text,
    sameVersion: same?.version ?? null,
    problems: same === undefined ? messages : [],
    latest: latest === undefined ? null : detailsOf(latest),
    dropsRules: false,
  }
}

export async function registerSchema(
  input: Input,
  context: CallContext,
): Promise<{ readonly id: number; readonly version: number }> {
  const request = await registryOf(input, context)
  const path = `${subjectPath(input)}/versions`
  const { id, version } = await request<{ id: number; version: number }>('POST', path, schemaBody(input))
  return { id, version }
}

/**
 * Deletes one version, or without `version` the subject. Only what is soft-deleted can be deleted permanently.
 * `lastVersion` is the subject's highest version that the visitor has seen. `shownVersion` had the schema `shownId`: a subject
 * that is deleted and registered again repeats its versions.
 */
export async function deleteSchema(input: Input, context: CallContext): Promise<object> {
  const version = input.has('version') ? input.number('version') : undefined
  const permanent = input.flag('permanent')
  const request = await registryOf(input, context)
  const versions = (await currentSchemas(context)).state.versions(input.text('subject'))
  const last = versions.at(-1)?.version ?? 0
  if (input.has('lastVersion') && last > input.number('lastVersion')) {
    throw new UsageError(`Version ${last} was registered meanwhile, so nothing was deleted`)
  }
  const shown = input.has('shownId')
    ? versions.find((each) => each.version === input.number('shownVersion'))
    : undefined
  if (input.has('shownId') && shown?.id !== input.number('shownId')) {
    throw new UsageError(
      `Version ${input.number('shownVersion')} is no longer the schema that was shown, so nothing was deleted`,
    )
  }
  const path = subjectPath(input) + (version === undefined ? '' : `/versions/${version}`)
  await request('DELETE', `${path}?permanent=${permanent}`)
  return {}
}

/** A `level` of null removes the subject's own, so that the registry's applies. */
export async function setCompatibility(input: Input, context: CallContext): Promise<object> {
  const level = input.fields.level === null ? null : input.oneOf('level', levels)
  const request = await registryOf(input, context)
  const path = subjectPath(input, 'config')
  await (level === null ? request('DELETE', path) : request('PUT', path, { compatibility: level }))
  return {}
}

async function registryOf(input: Input, context: CallContext) {
  const principal = await visitorOf(input, context)
  const registry = context.node.schemaRegistry
  if (registry === undefined) {
    throw new UsageError('The schema registry is off on this node: schema.registry.listeners turns it on')
  }
  const request = async <T>(method: string, url: string, body: Record<string, unknown> = {}): Promise<T> => {
    const response = await registry.request({
      method,
      url,
      body,
      principal,
      by: principal === anonymous ? 'console' : undefined,
      remoteAddress: context.address,
      clientId: consoleClientId,
    })
    if (response.ok) return response.value as T
    throw new CallRefusedError(response.status, response.message)
  }
  return request
}

function subjectPath(input: Input, root = 'subjects'): string {
  const subject = input.text('subject')
  // Without a subject, the path would name the whole registry.
  if (subject === '' || !subject.isWellFormed()) throw new UsageError('Subject: expected a name such as orders-value')
  return `/${root}/${encodeURIComponent(subject)}`
}

/** The registry checks these fields. */
function schemaBody(input: Input) {
  const references = (input.has('references') ? input.list('references') : []).map((each) => ({
    name: each.text('name'),
    subject: each.text('subject'),
    version: each.number('version'),
  }))
  return { schemaType: input.text('type'), schema: input.fields.text, references }
}
