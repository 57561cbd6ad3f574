/** The metadata and rules of a new version. Serializers mask and encrypt fields by them, so none may get lost. */
import { isObject } from '../../foundation/base/index.ts'
import type { SchemaContent, SchemaState, SchemaVersion } from '../../foundation/schemas/topic/index.ts'
import { RegistryError } from './errors.ts'
import { isLive } from './reads.ts'

const versionProperty = 'confluent:version'

/**
 * As in Confluent's registry: metadata or rules that the request leaves out come from the subject's latest version. A
 * `_schemas` that was taken over from that registry may also hold defaults and overrides for both.
 */
export function withInherited(
  state: SchemaState,
  subject: string,
  version: number,
  given: SchemaContent,
): SchemaContent {
  const latest = state.versions(subject).findLast(isLive)
  const configured = (name: string) => state.setting('CONFIG', subject)?.[name] ?? state.setting('CONFIG', null)?.[name]
  const layered = (name: string, own: unknown) =>
    merged(merged(configured(`default${name}`), own), configured(`override${name}`))
  return {
    ...given,
    metadata: layered('Metadata', given.metadata ?? renumbered(latest?.metadata, version)),
    ruleSet: layered('RuleSet', given.ruleSet ?? latest?.ruleSet),
  }
}

/** `propagateSchemaTags` asks to copy the tags inside the latest schema. Ignoring it would leave a field unmasked. */
export function requireNoTags(latest: SchemaVersion | undefined): void {
  if (latest === undefined || !/"confluent:tags"|\btags(?::| = ["'[])/.test(latest.text)) return
  const message = `propagateSchemaTags cannot copy the tags of version ${latest.version}: leave it out, and write the tags in the schema`
  throw new RegistryError('invalid-schema', message)
}

/** A request need not name the version's number to match its metadata. */
export function withoutVersion(metadata: unknown): unknown {
  if (!isObject(metadata) || !isObject(metadata.properties)) return metadata
  const { [versionProperty]: _, ...properties } = metadata.properties
  return { ...metadata, properties }
}

function renumbered(metadata: unknown, version: number): unknown {
  const hasVersion = isObject(metadata) && isObject(metadata.properties) && versionProperty in metadata.properties
  return hasVersion ? merged(metadata, { properties: { [versionProperty]: String(version) } }) : metadata
}

/** `upper` wins where both have the same key, or a rule of the same name. */
function merged(lower: unknown, upper: unknown): unknown {
  if (Array.isArray(lower) && Array.isArray(upper)) {
    const nameOf = (item: unknown) => (isObject(item) ? item.name : item)
    const replaced = new Set(upper.map(nameOf))
    return [...lower.filter((item) => !replaced.has(nameOf(item))), ...upper]
  }
  if (!isObject(lower) || !isObject(upper)) return upper ?? lower ?? undefined
  return {
    ...lower,
    ...Object.fromEntries(Object.entries(upper).map(([key, item]) => [key, merged(lower[key], item)])),
  }
}
