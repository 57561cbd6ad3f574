/** Kafka's `broker-loggers` resource (KIP-412): the log levels of this broker. They are not stored, so a restart resets them. */

import type { AlterConfigResult, ConfigChange } from '../../../control-plane/coordination/index.ts'
import { configSource, configType, type DescribedConfig } from '../../../foundation/config/index.ts'
import { type Logger, rootLogger, type Threshold, thresholds } from '../../../foundation/telemetry/index.ts'
import type { RequestContext } from '../api.ts'
import { actorOf } from '../audit/rule.ts'

export function describeLoggers({ logLevels }: Logger): DescribedConfig[] {
  return [...(logLevels?.all() ?? [])].map(([name, value]) => ({
    name,
    value,
    source: configSource.logger,
    type: configType.STRING,
    readOnly: false,
    sensitive: false,
    documentation:
      name === rootLogger ? 'The level of all loggers without their own' : `The level of lines with part=${name}`,
    synonyms: [],
  }))
}

/** Applies all changes or none. The errors are Kafka's. */
export function alterLoggers(
  context: RequestContext,
  changes: ReadonlyMap<string, ConfigChange>,
  validateOnly: boolean,
): AlterConfigResult {
  const { log, audit, brokerId } = context.services
  const { logLevels } = log
  if (logLevels === undefined)
    return invalidConfig('This embedded broker writes no log: start it with the option logger')
  const known = logLevels.all()
  const levels = new Map<string, Threshold | null>()
  for (const [name, change] of changes) {
    if (change !== null && typeof change !== 'string') return invalidRequest(`The level of ${name} is not a list`)
    if (!known.has(name))
      return invalidConfig(`There is no logger ${name}; the loggers are ${[...known.keys()].join(', ')}`)
    if (change === null && name === rootLogger) return invalidRequest('The level of the root logger cannot be deleted')
    const level = change === null ? null : thresholds.find((each) => each === change.trim().toUpperCase())
    if (level === undefined) return invalidConfig(`${name}=${change}: expected ${thresholds.join(', ')}`)
    levels.set(name, level)
  }
  if (validateOnly) return { ok: true }
  const change = { resource: `broker ${brokerId}`, value: Object.fromEntries(levels) }
  const write = () => audit.write(actorOf(context), 'log levels changed', [change])
  // The change may turn the audit log off, or on.
  const wasOn = thresholds.indexOf(known.get('audit')!) <= thresholds.indexOf('INFO')
  if (wasOn) write()
  for (const [name, level] of levels) logLevels.set(name, level)
  if (!wasOn) write()
  return { ok: true }
}

function invalidConfig(message: string): AlterConfigResult {
  return { ok: false, reason: 'invalid-config', message }
}

function invalidRequest(message: string): AlterConfigResult {
  return { ok: false, reason: 'invalid-request', message }
}
