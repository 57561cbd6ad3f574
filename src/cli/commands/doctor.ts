import { Cluster, connectionErrorText } from '../../client/engine/index.ts'
import { targetOf } from '../connection/client-settings.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import {
  checkClock,
  checkConditions,
  checkDisks,
  checkFeatures,
  checkNodes,
  checkPartitions,
  checkReplication,
  checkRescue,
} from '../doctor/cluster-checks.ts'
import { type DoctorFinding, fail, warn } from '../doctor/finding.ts'
import { checkLoad } from '../doctor/load.ts'
import { checkDirectories, checkLocal, configuredDirectories } from '../doctor/machine.ts'
import { checkWriting } from '../doctor/probe.ts'
import { checkQueues } from '../doctor/queues.ts'
import { checkAdvertised, checkBootstrap, checkVersions } from '../doctor/reach.ts'
import { checkSchedules } from '../doctor/schedules.ts'
import { checkMetricNames, checkOpenListeners, checkPermissions, missingOnCluster } from '../doctor/security.ts'
import { checkTiering } from '../doctor/tiering.ts'
import { exitCodes } from '../exit.ts'
import { endWithReader, hasColors, write } from '../terminal/output.ts'
import { printable, printableJson } from '../terminal/table.ts'

export interface DoctorOptions extends ClusterCommandOptions {
  readonly config?: string
  readonly write?: boolean
  readonly topic?: readonly string[]
  readonly group?: readonly string[]
}

/** A longer wait is reported as a finding. */
const maxWaitMs = 10_000

/** A line for each finding as it is found; exits with 1 when one of them is a failure. Writes only when told to. */
export async function doctor(options: DoctorOptions): Promise<void> {
  endWithReader()
  // An unusable file is a usage error, not a finding.
  const directories = options.config === undefined ? undefined : await configuredDirectories(options.config)
  const findings: DoctorFinding[] = []
  const target = await targetOf(options)
  const timeoutMs = Math.min(options.timeout * 1000, maxWaitMs)
  /** A check that fails by itself is a finding, and the others go on. */
  const check = async (name: string, run: () => Promise<readonly DoctorFinding[]> | readonly DoctorFinding[]) => {
    let found: readonly DoctorFinding[]
    try {
      found = await run()
    } catch (error) {
      found = [fail(name, connectionErrorText(error), 'This check could not be run')]
    }
    findings.push(...found)
    if (options.json !== true) for (const each of found) await write(`${lineOf(each)}\n`)
  }
  await check('bootstrap', () => checkBootstrap(target, timeoutMs))
  if (directories !== undefined) await check('disk', () => checkDirectories(directories))
  if (findings.some(({ check: name, status }) => name === 'bootstrap' && status === 'ok')) {
    const cluster = await Cluster.connect({ ...target, timeoutMs, isolation: 'read_committed' })
    try {
      await check('versions', async () => [checkVersions(await cluster.any())])
      // A failure of this question shows in the checks that follow.
      const missing = await missingOnCluster(cluster).catch(() => [])
      await check('permission', () => checkPermissions(cluster, target, missing, options))
      const mayDescribe = missing.every((operation) => operation !== 'describe')
      if (mayDescribe) await check('nodes', () => checkNodes(cluster))
      const hasQuorum = !mayDescribe || findings.at(-1)?.status !== 'fail'
      if (mayDescribe && hasQuorum) await check('rescue', () => checkRescue(cluster))
      if (mayDescribe && hasQuorum) await check('features', () => checkFeatures(cluster))
      await check('condition', () => checkConditions(cluster))
      await check('reach', () => checkAdvertised(cluster, target, timeoutMs, hasQuorum))
      if (mayDescribe && hasQuorum) await check('load', () => checkLoad(cluster))
      if (mayDescribe && hasQuorum && options.write !== true)
        await check('clock', async () => [await checkClock(cluster)])
      await check('partitions', async () =>
        hasQuorum
          ? checkPartitions(cluster, await cluster.allTopics())
          : [warn('partitions', 'Unknown: the metadata may be out of date', 'Restore the quorum first')],
      )
      if (missing.length === 0)
        await check('replication', async () => checkReplication(cluster, await cluster.allTopics()))
      if (missing.length === 0) await check('login', () => checkOpenListeners(cluster))
      if (missing.length === 0) await check('login', () => checkMetricNames(cluster))
      if (hasQuorum) await check('schedules', () => checkSchedules(cluster))
      // This asks every broker, so after a failure it would only wait and fail too.
      if (hasQuorum && findings.every(({ status }) => status !== 'fail'))
        await check('queues', () => checkQueues(cluster))
      if (mayDescribe) await check('disk', () => checkDisks(cluster))
      if (mayDescribe) await check('tiering', () => checkTiering(cluster))
      if (mayDescribe && directories === undefined) await check('files', () => checkLocal(cluster))
      if (hasQuorum && options.write === true) {
        await check('write', () => checkWriting(cluster)) // also checks the clock, if it gets that far
        const isClockKnown = findings.some(({ check: name }) => name === 'clock')
        if (mayDescribe && !isClockKnown) await check('clock', async () => [await checkClock(cluster)])
      }
    } finally {
      cluster.close()
    }
  }
  if (options.json === true) await write(`${printableJson(findings, 2)}\n`)
  if (findings.some(({ status }) => status === 'fail')) process.exitCode = exitCodes.error
}

const colors = { ok: 32, warn: 33, fail: 31 } as const

function lineOf({ check, status, message, advice }: DoctorFinding): string {
  const word = status.toUpperCase().padEnd(4)
  const shown = hasColors(process.stdout) ? `\u001b[${colors[status]}m${word}\u001b[39m` : word
  const rest = advice === undefined ? message : `${message}. ${advice}`
  return `${shown}  ${check.padEnd(11)}  ${printable(rest)}`
}
