/** The parts that the two perf-test tools share. */
import { InvalidArgumentError } from 'commander'
import { listText } from '../../foundation/base/index.ts'
import type { Properties } from '../settings.ts'
import { note } from '../terminal/output.ts'
import { integer } from './tool.ts'

/** Kafka's tools call this a MB. */
export const mebibyte = 2 ** 20

export function positive(text: string): number {
  if (integer(text) < 1) throw new InvalidArgumentError('Expected a whole number from 1.')
  return Number(text)
}

const connectionKey =
  /^(?:bootstrap\.servers|client\.id|default\.api\.timeout\.ms|security\.protocol|ssl\..*|sasl\..*)$/

/** People run these tools to compare settings, so a setting without effect must be named. */
export function noteIgnored(client: Properties, usedKeys: readonly string[], flags: readonly string[]): void {
  const ignored = [...flags, ...[...client.keys()].filter((key) => !connectionKey.test(key) && !usedKeys.includes(key))]
  if (ignored.length > 0) note(`Ignored, because this is not Java's client: ${listText(ignored)}`)
}
