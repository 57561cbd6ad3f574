/** Subjects and their versions, from the console's copy of `_schemas`. */
import { UsageError } from '../../../foundation/base/index.ts'
import { configOf, modeOf, type SchemaState, type SchemaVersion } from '../../../foundation/schemas/topic/index.ts'
import type { CallContext } from './call.ts'
import { currentSchemas, type SchemasCopy } from './decoding.ts'
import type { Input } from './input.ts'
import { type SortValue, sortedBy } from './order.ts'
import { nameFilter, type Page, pageOf } from './paging.ts'

/** Few, so that the schema below them stays in sight. */
const versionsPerPage = 8
const maxReferrers = 100
/** The registry's own limit. Another registry may have stored more. */
const maxTextLength = 1024 * 1024

type Progress = Pick<SchemasCopy, 'isLoading' | 'problems'>
type VersionRow = Pick<SchemaVersion, 'subject' | 'version' | 'id' | 'type' | 'isDeleted'>

/** The latest version, or the last one if all are deleted. */
interface SubjectRow extends VersionRow {
  readonly versionCount: number
  readonly level: string
}

export interface VersionDetails extends VersionRow, Pick<SchemaVersion, 'text' | 'references'> {
  readonly isCut: boolean
}

interface Subject {
  readonly level: string
  readonly hasOwnLevel: boolean
  readonly registryLevel: string
  /** The versions that are not deleted. */
  readonly liveCount: number
  /** The highest version, deleted or not. */
  readonly lastVersion: number
  readonly mode: string
  /** The topic that the name stands for, if it exists. */
  readonly topic: string | null
  readonly versions: Page<VersionRow>
  readonly shown: VersionDetails
  /** The version that `shown` is compared with: by default the one before it. */
  readonly base: VersionDetails | null
  readonly referrers: readonly VersionRow[]
  readonly referrerCount: number
}

const versionOrders = ['version', 'id', 'type'] as const
const subjectOrders = ['subject', ...versionOrders, 'versionCount', 'level'] as const

/** The last sorted list of each state. Polls and page turns reuse it until `_schemas` grows. */
const lists = new WeakMap<SchemaState, { readonly key: string; readonly rows: readonly SubjectRow[] }>()

/** A page of all subjects, or the subjects of one topic. */
export async function subjects(
  input: Input,
  context: CallContext,
): Promise<Progress & { readonly hasRegistry: boolean; readonly list: Page<SubjectRow> }> {
  const sort = input.oneOf('sort', subjectOrders, 'subject')
  const isDescending = input.flag('isDescending')
  const topic = input.has('topic') ? input.text('topic') : undefined
  const { state, nextOffset, ...progress } = await currentSchemas(context)
  const sortedRows = (names: Iterable<string>) => {
    const rows = [...names].sort().flatMap((name) => subjectRow(state, name) ?? [])
    return sort === 'subject' && !isDescending ? rows : sortedBy(rows, (row) => row[sort], isDescending)
  }
  const key = `${nextOffset} ${sort} ${isDescending}`
  let rows: readonly SubjectRow[] = []
  if (topic !== undefined) rows = sortedRows([`${topic}-key`, `${topic}-value`])
  else if (!progress.isLoading) {
    if (lists.get(state)?.key !== key) lists.set(state, { key, rows: sortedRows(state.subjects()) })
    rows = lists.get(state)!.rows
  }
  const matches = nameFilter(input)
  const showsDeleted = input.flag('deleted')
  const list = pageOf(
    rows.filter((row) => (showsDeleted || !row.isDeleted) && matches(row.subject)),
    input,
  )
  return { ...progress, hasRegistry: context.node.config.values.schemaRegistryListeners.length > 0, list }
}

/** One version with its subject. `schema`, an id or a guid, stands in for both. `found` is null if there is none. */
export async function subject(
  input: Input,
  context: CallContext,
): Promise<Progress & { readonly found: Subject | null }> {
  const sort = input.oneOf('sort', versionOrders, 'version')
  const { state, isLoading, problems } = await currentSchemas(context)
  const shown = isLoading ? undefined : requestedVersion(state, input)
  if (shown === undefined) return { isLoading, problems, found: null }
  const name = shown.subject
  const all = state.versions(name)
  const base = input.has('base')
    ? state.version(name, input.number('base'))
    : all.findLast(({ version, isDeleted }) => version < shown.version && !isDeleted)
  const isDescending = input.flag('isDescending')
  const keyOf = (entry: SchemaVersion): SortValue => entry[sort]
  const inOrder = isDescending ? all.toReversed() : all
  const page = pageOf(sort === 'version' ? inOrder : sortedBy(all, keyOf, isDescending), input, versionsPerPage)
  const topic = /^(.+)-(?:key|value)$/.exec(name)?.[1]
  const referrers = state.referrers(shown)
  const found = {
    level: configOf(state, name).level,
    hasOwnLevel: state.setting('CONFIG', name)?.compatibilityLevel !== undefined,
    registryLevel: configOf(state, null).level,
    liveCount: subjectRow(state, name)!.versionCount,
    lastVersion: all.at(-1)!.version,
    mode: modeOf(state, name),
    topic: topic !== undefined && context.node.image?.topics.byName(topic) !== undefined ? topic : null,
    versions: { ...page, rows: page.rows.map(versionRow) },
    shown: detailsOf(shown),
    base: base === undefined ? null : detailsOf(base),
    referrers: referrers.slice(0, maxReferrers).map(versionRow),
    referrerCount: referrers.length,
  }
  return { isLoading, problems, found }
}

function requestedVersion(state: SchemaState, input: Input): SchemaVersion | undefined {
  if (input.has('subject')) {
    const name = input.text('subject')
    return input.has('version') ? state.version(name, input.number('version')) : latestOf(state.versions(name))
  }
  if (!input.has('schema')) throw new UsageError('Expected a subject or a schema')
  const name = input.text('schema')
  const holders = /^\d+$/.test(name) ? state.versionsOfId(Number(name)) : state.versionsOfGuid(name)
  // Many subjects may share a schema. The one of the message's topic is meant.
  const preferred = input.text('preferred', '')
  return holders.findLast((each) => each.subject === preferred) ?? latestOf(holders)
}

function latestOf(versions: readonly SchemaVersion[]): SchemaVersion | undefined {
  return versions.findLast(({ isDeleted }) => !isDeleted) ?? versions.at(-1)
}

function subjectRow(state: SchemaState, name: string): SubjectRow | undefined {
  const versions = state.versions(name)
  const latest = latestOf(versions)
  if (latest === undefined) return undefined
  const versionCount = versions.reduce((count, { isDeleted }) => (isDeleted ? count : count + 1), 0)
  return Object.assign(versionRow(latest), { versionCount, level: configOf(state, name).level })
}

function versionRow({ subject, version, id, type, isDeleted }: SchemaVersion): VersionRow {
  return { subject, version, id, type, isDeleted }
}

export function detailsOf(entry: SchemaVersion): VersionDetails {
  const { text, references } = entry
  return { ...versionRow(entry), references, text: text.slice(0, maxTextLength), isCut: text.length > maxTextLength }
}
