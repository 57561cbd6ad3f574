/** Findings about the schemas that the source's registry has stored. */

import { type Cluster, readBrokerSettings } from '../../client/engine/index.ts'
import { nameText, someOf } from '../../foundation/base/index.ts'
import { isSchemaStore, schemasTopic } from '../../foundation/config/index.ts'
import { createSchemaEngine } from '../../foundation/schemas/index.ts'
import { SchemaState } from '../../foundation/schemas/topic/index.ts'
import { type Finding, problem, warning } from './finding.ts'
import type { Clusters, TopicPair } from './plan.ts'
import { rangesIn, recordsIn } from './record-ranges.ts'
import { toolTopicsOf } from './tool-topics.ts'

const keepRegistry = 'keep your registry, and give it the new address after the promotion'

export async function schemaFindings({ source, target }: Clusters, pairs: readonly TopicPair[]): Promise<Finding[]> {
  const others = pairs
    .map((pair) => pair.source)
    .filter(({ name, partitionCount }) => name !== schemasTopic && partitionCount === 1)
  const findings = [...(await toolTopicsOf(source, others))].flatMap(([name, kind]) =>
    kind === 'schemas'
      ? warning(
          'schema',
          name,
          `Topic ${name} holds schemas, but Rookery's registry reads only ${schemasTopic}`,
          `Import the schemas in the mode IMPORT, or ${keepRegistry}`,
        )
      : [],
  )
  const topic = pairs.find(({ name }) => name === schemasTopic)?.source
  if (topic === undefined) return findings
  const state = new SchemaState()
  findings.push(...(await load(source, state)), ...(await unreadable(state)))
  if (!isSchemaStore(topic.own) && state.setting('CONFIG', null)?.compatibilityLevel === undefined) {
    const effect = `${schemasTopic} holds no global compatibility level, so it will be BACKWARD here. The old registry may have another in its settings file (schema.compatibility.level)`
    findings.push(
      warning(
        'schema',
        schemasTopic,
        effect,
        'Ask the old registry with GET /config, and store that level there with PUT /config',
      ),
    )
  }
  const withLevel = [...state.subjects()].filter((subject) => state.setting('CONFIG', subject) !== undefined)
  if (!isSchemaStore(topic.own) && withLevel.length > 0) {
    const effect = `A soft delete removes a subject's own compatibility level here, and Confluent 8.1 keeps it: ${someOf(withLevel.map(nameText))}`
    findings.push(warning('schema', schemasTopic, effect, 'Set the level again after you delete such a subject'))
  }
  const settings = await readBrokerSettings(target)
  if (settings !== undefined && !settings.get('schema.registry.listeners')) {
    findings.push(
      warning(
        'schema',
        'target',
        'The source has schemas, and this cluster serves no registry',
        `Start the brokers with schema.registry.listeners, or ${keepRegistry}`,
      ),
    )
  }
  return findings
}

/** Returns a finding for each key whose last value is unusable. */
async function load(source: Cluster, state: SchemaState): Promise<Finding[]> {
  const topicPartition = { topic: schemasTopic, partition: 0 }
  const unusable = new Set<string>()
  for await (const record of recordsIn(topicPartition, (await rangesIn(source, [topicPartition]))(topicPartition), 0)) {
    if (state.apply(record)) unusable.delete(String(record.key))
    else unusable.add(String(record.key))
  }
  return [...unusable].map((key) =>
    problem(
      'schema',
      schemasTopic,
      `Rookery's registry would skip ${nameText(key)}, which is malformed or has an unknown schema type`,
      `Delete it permanently, or ${keepRegistry}`,
    ),
  )
}

async function unreadable(state: SchemaState): Promise<Finding[]> {
  const engine = createSchemaEngine({ run: async (task, input) => task.run(input) })
  const findings: Finding[] = []
  for (const subject of [...state.subjects()].sort()) {
    for (const entry of state.versions(subject)) {
      const result = await engine.parse({ source: state.sourceOf(entry), normalize: false, lenient: true })
      if (result.ok) continue
      const effect = `Rookery cannot read version ${entry.version} of subject ${nameText(subject)} (id ${entry.id}), so only requests for its text would work: ${nameText(result.message)}`
      findings.push(
        (entry.isDeleted ? warning : problem)(
          'schema',
          subject,
          effect,
          `Register a corrected version and delete this one, or ${keepRegistry}`,
        ),
      )
    }
  }
  return findings
}
