/**
 * Writes the tables of the manual that come from the code, and the report in surface/. A test fails when they are stale.
 *
 *     npm run docs
 */

import { readFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { benchFiles, benchParts } from '../bench/manual.ts'
import { servedApis } from '../src/broker/api/index.ts'
import { createProgram } from '../src/cli/program.ts'
import {
  type AnyKey,
  brokerKeys,
  brokerSynonymsOf,
  groupKeys,
  saslKeys,
  topicKeys,
} from '../src/foundation/config/index.ts'
import { metricSections } from '../src/http/metrics/index.ts'
import { surfaceLists } from './surface/lists.ts'

/** Whole files, by their path from the root. */
export function generatedFiles(): Record<string, string> {
  return { ...benchFiles, ...surfaceLists() }
}

const parts: Readonly<Record<string, Record<string, () => string>>> = {
  'README.md': measured('headline', 'failover'),
  'bench/README.md': measured('more-rates', 'long-rates', 'clients', 'all-start'),
  'docs/reference/api.md': {
    'broker-options': members('Option', 'broker-types.ts', 'BrokerOptions'),
    'security-options': members('Option', 'security-options.ts', 'SecurityOptions'),
    helpers: members('Member', 'helpers/types.ts', 'TestHelpers'),
    'broker-members': members('Member', 'broker-types.ts', 'Broker'),
    faults: members('Method of `faults`', 'fault-injection.ts', 'Faults'),
    'cluster-options': members('Option of `startCluster`', 'cluster-types.ts', 'ClusterOptions'),
    'cluster-members': members('Member', 'cluster-types.ts', 'Cluster'),
    'node-members': members('Member', 'cluster-types.ts', 'ClusterNode'),
  },
  'docs/reference/benchmarks.md': measured('rates', 'jobs', 'start'),
  'docs/reference/commands.md': { commands },
  'docs/reference/errors.md': {
    connection: errorCodes('ConnectionErrorCodes'),
    send: errorCodes('SendErrorCodes'),
    consumer: errorCodes('ConsumerErrorCodes'),
    queue: errorCodes('QueueErrorCodes'),
    worker: errorCodes('WorkerErrorCodes'),
  },
  'docs/reference/node-consumer.md': {
    'consume-options': members('Option', '../client/api/consume-types.ts', 'ConsumeOptions'),
    'consumer-members': members('Member of the consumer', '../client/api/consume-types.ts', 'Consumer'),
    'status-members': members('Field', '../foundation/base/client-api.ts', 'ConsumerStatus'),
    'partition-status-members': members('Field of a partition', '../foundation/base/client-api.ts', 'PartitionStatus'),
    'read-options': members('Option', '../client/api/consume-types.ts', 'ReadOptions'),
  },
  'docs/reference/kafka.md': { apis },
  'docs/reference/metrics.md': { metrics },
  'docs/reference/settings.md': {
    defaults,
    broker: () => brokerSettings(false),
    live: () => brokerSettings(true),
    logins,
    topic: topicSettings,
    group: groupSettings,
    'group-limits': groupLimits,
  },
}

/** Returns the document's text with its generated parts rewritten. Throws when a marker is missing or unknown. */
export function withGeneratedParts(document: string, text: string): string {
  for (const [, name] of text.matchAll(/<!-- generated: (\S+) -->/g))
    if (parts[document]?.[name!] === undefined) throw new Error(`Nothing generates the part ${name} of ${document}`)
  let result = text
  for (const [name, generate] of Object.entries(parts[document] ?? {})) {
    const begin = `<!-- generated: ${name} -->\n`
    const end = `<!-- end of ${name} -->`
    const from = result.indexOf(begin)
    const to = result.indexOf(end)
    if (from < 0 || to < from) throw new Error(`${document} lacks the markers of the part ${name}`)
    result = `${result.slice(0, from + begin.length)}\n${generate()}\n${result.slice(to)}`
  }
  return result
}

function measured(...names: (keyof typeof benchParts)[]): Record<string, () => string> {
  return Object.fromEntries(names.map((name) => [name, () => `${benchParts[name]}\n`]))
}

/** A table of the members of an interface in `src/embedding/`, each with its doc comment. */
function members(title: string, file: string, name: string): () => string {
  return () => {
    const source = readFileSync(join(import.meta.dirname, '../src/embedding', file), 'utf8')
    const body = new RegExp(`^(?:export )?interface ${name} .*\\n([\\s\\S]*?)^}`, 'm').exec(source)?.[1]
    if (body === undefined) throw new Error(`${file} has no interface ${name}`)
    // A member begins at an indent of two, and a method's parameters may take several lines.
    const member = /^(?: {2}\/\*\*([\s\S]*?)\*\/\n)? {2}(?:readonly )?(\w+)\??(?:<.*?>)?(?:\(([\s\S]*?)\): )?/gm
    const rows = [...body.matchAll(member)].map(([, comment, key = '', parameters]) => {
      if (comment === undefined) throw new Error(`${name}.${key} needs a doc comment for the manual`)
      const names = parameters?.replace(/\{[^}]*\}/g, '').match(/\w+\??(?=:)/g) ?? []
      const meaning = comment.replace(/\s*\n\s*\*?\s*/g, ' ').replaceAll('|', '\\|')
      return [code(parameters === undefined ? key : `${key}(${names.join(', ')})`), meaning.trim()]
    })
    return table([title, 'Meaning'], rows)
  }
}

function errorCodes(name: string): () => string {
  return members('Code', '../foundation/base/client-error-codes.ts', name)
}

function apis(): string {
  const rows = servedApis.map(({ api, versions: { min, max, advertisedMin } }) => {
    const range = min === max ? String(min) : `${min} to ${max}`
    const versions = advertisedMin === undefined ? range : `${range}; listed from ${advertisedMin}`
    return [api.name, String(api.key), versions]
  })
  return table(['API', 'Key', 'Versions'], rows)
}

function commands(): string {
  const rows: string[][] = []
  for (const command of createProgram().commands) {
    const each = command.commands.length === 0 ? [command] : command.commands
    for (const leaf of each) {
      const path = leaf === command ? leaf.name() : `${command.name()} ${leaf.name()}`
      const given = leaf.registeredArguments.map((argument) => {
        const name = argument.variadic ? `${argument.name()}...` : argument.name()
        return argument.required ? `<${name}>` : `[${name}]`
      })
      rows.push([code([path, ...given].join(' ')), leaf.description()])
    }
  }
  return table(['Command of `rookery`', 'Does'], rows)
}

function defaults(): string {
  const rows: string[][] = []
  for (const key of Object.values<AnyKey>(brokerKeys)) {
    const { name, defaultText, kafkaDefaultText, singleNodeDefaultText } = key
    if (kafkaDefaultText !== null) rows.push([code(name), code(defaultText), code(kafkaDefaultText)])
    else if (singleNodeDefaultText !== null) {
      rows.push([code(name), `${code(singleNodeDefaultText)} on a single node`, code(defaultText)])
    }
  }
  return table(['Key', 'Rookery', 'Kafka'], rows)
}

function logins(): string {
  const rows = Object.values<AnyKey>(saslKeys).map(({ name, defaultText, kafkaDefaultText, documentation }) => {
    const ofKafka = kafkaDefaultText === null ? '' : ` (Kafka: ${code(kafkaDefaultText)})`
    return [code(name), (code(defaultText || null) + ofKafka).trim(), documentation]
  })
  return table(['Key', 'Default', 'Meaning'], rows)
}

function brokerSettings(isLive: boolean): string {
  const keys = sortedByName(Object.values(brokerKeys)).filter(
    (key) => key.dynamic === isLive && !isOnlyInherited(key) && !isGroupLimit(key),
  )
  const rows = keys.map((key) => {
    const onSingleNode =
      key.singleNodeDefaultText === null ? '' : `; ${code(key.singleNodeDefaultText)} on a single node`
    return [code(key.name), code(key.defaultText || null) + onSingleNode, ...meaningOf(key)]
  })
  return table(['Key', 'Default', 'Values', 'Meaning'], rows)
}

/**
 * True if the row of the topic or group setting that inherits this broker key says everything about it.
 * The page states once that such a key is live for topics, and read at the start for groups.
 */
function isOnlyInherited({ name, documentation, defaultText, dynamic }: AnyKey): boolean {
  const alike = (keys: readonly AnyKey[]) =>
    keys.filter((key) => key.documentation === documentation && key.defaultText === defaultText)
  return dynamic
    ? alike(Object.values(topicKeys)).some((key) => brokerSynonymsOf(key)[0]?.name === name)
    : alike(Object.values(groupKeys)).some((key) => `group.${key.name}` === name)
}

function isGroupLimit({ documentation }: AnyKey): boolean {
  return /^The (?:minimum|maximum) for a group's \S+$/.test(documentation)
}

function groupLimits(): string {
  const keys = sortedByName(Object.values(brokerKeys)).filter(isGroupLimit)
  return table(
    ['Key', 'Default'],
    keys.map(({ name, defaultText }) => [code(name), code(defaultText)]),
  )
}

function topicSettings(): string {
  const rows = sortedByName(Object.values(topicKeys)).map((key) => {
    const inherited = brokerSynonymsOf(key).map(({ name }) => code(name))
    return [code(key.name), code(key.defaultText || null), inherited.join(', '), ...meaningOf(key)]
  })
  return table(['Key', 'Default', 'Inherits', 'Values', 'Meaning'], rows)
}

function groupSettings(): string {
  const brokerNames = new Set(Object.values<AnyKey>(brokerKeys).map(({ name }) => name))
  const rows = sortedByName(Object.values(groupKeys)).map((key) => {
    const inherited = brokerNames.has(`group.${key.name}`) ? `group.${key.name}` : null
    return [code(key.name), code(key.defaultText || null), code(inherited), ...meaningOf(key)]
  })
  return table(['Key', 'Default', 'Inherits', 'Values', 'Meaning'], rows)
}

function sortedByName(keys: readonly AnyKey[]): AnyKey[] {
  return keys.toSorted((a, b) => (a.name < b.name ? -1 : 1))
}

/** The allowed values, without those that follow from the type, and the documentation. */
function meaningOf({ allowed, documentation }: AnyKey): string[] {
  const values = allowed
    .replace(/ to (2147483647|9223372036854775807|1\.79\d+e\+308)\b/, '')
    .replace(/ from -(2147483648|9223372036854775808|1\.79\d+e\+308)\b/, '')
    .replace(/^a whole number (?:from (?=-?\d+ to )|(?=from ))/, '')
    .replace('a comma-separated list', 'a list')
    .replace(/^(?:true or false|a string)$| of texts|, without duplicates/g, '')
    .replaceAll(/ or (?=\S+ or )/g, ', ')
  return [values, documentation].map((text) => text.replace(/[|<*]/g, '\\$&'))
}

function metrics(): string {
  const sections = Object.entries(metricSections).map(([heading, declared]) => {
    const rows = declared.map(({ name, type, labels, meaning }) => {
      const isTypeInName = type === (name.endsWith('_total') ? 'counter' : 'gauge')
      return [
        code(labels.length === 0 ? name : `${name}{${labels.join(', ')}}`),
        isTypeInName ? meaning : `${meaning} A ${type}.`,
      ]
    })
    return `## ${heading}\n\n${table(['Metric', 'Meaning'], rows)}`
  })
  return sections.join('\n')
}

function code(text: string | null): string {
  return text === null ? '' : `\`${text}\``
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`)
  return `${lines.join('\n')}\n`
}

if (import.meta.main) {
  // Loaded late, because the quick tests import this file and need no compiler.
  const { surfaceTypes } = await import('./surface/types.ts')
  for (const [path, text] of Object.entries({ ...generatedFiles(), ...(await surfaceTypes()) }))
    await writeFile(join(import.meta.dirname, '..', path), text)
  for (const document of Object.keys(parts)) {
    const path = join(import.meta.dirname, '..', document)
    await writeFile(path, withGeneratedParts(document, await readFile(path, 'utf8')))
  }
}
