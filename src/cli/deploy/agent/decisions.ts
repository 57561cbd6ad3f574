/** The decisions to stop a node and to take its change back, as pure functions. */
import type { HealthCode } from '../../../node/index.ts'
import type { HealthAnswer } from '../../connection/health-request.ts'

/** The steps of the probe, in their order. Each needs those before it. */
const probeSteps = ['login', 'create', 'write', 'read'] as const
export type ProbeStep = (typeof probeSteps)[number]

export type ProbeResult =
  | { readonly failedAt: ProbeStep; readonly reason: string }
  | { readonly failedAt?: undefined; readonly reason?: undefined; readonly warning?: string }

/** A node before release 0.11 has one sentence for the three ways in which partitions depend on it. */
type Code = HealthCode | 'partitions-depend'

const releasedSentences: readonly (readonly [words: string, code: Code])[] = [
  ['Without this node, the quorum', 'needed-by-quorum'],
  ['Without this node, partitions', 'partitions-depend'],
  ['Replicas on this node are not in sync', 'replicas-behind'],
  ['The node is catching up with the metadata log', 'voter-behind'],
  ['The broker is fenced', 'fenced'],
  ['so the broker has given up its partitions', 'fenced'],
]

/** A restart makes none of these worse, and new settings may cure them. */
const ownFaults: readonly Code[] = [
  'fenced',
  'replicas-behind',
  'voter-behind',
  'voter-unfit',
  'own-address-unreachable',
  'unusable-certificate',
]
/** Something that works now would stop with the node. */
const needs: readonly Code[] = ['needed-by-quorum', 'needed-by-partitions', 'only-in-sync-replica', 'partitions-depend']

/** A problem that lasts this long is not about to pass by itself. */
const patienceMs = 30_000
/** A node without a controller has started once it has waited this long for its peers. */
const peerWaitMs = 6000

export interface Wait {
  readonly waitedMs: number
  readonly limitMs: number
  /** A rolling check from before the wait. */
  readonly before?: HealthAnswer | undefined
}

function codesOf({ codes, problems }: HealthAnswer): readonly Code[] {
  return codes ?? problems.map((text) => releasedSentences.find(([words]) => text.includes(words))?.[1] ?? 'not-ready')
}

function isOutOfPatience({ waitedMs, limitMs }: Wait): boolean {
  return waitedMs >= Math.min(patienceMs, limitMs / 2)
}

export type Standing = 'ailing' | 'spare' | 'needed'

/** Ailing nodes restart first, because the others may be needed until those are cured. */
export function standingOf(rolling: HealthAnswer): Standing {
  const codes = codesOf(rolling)
  if (codes.some((code) => needs.includes(code))) return 'needed'
  return codes.some((code) => ownFaults.includes(code)) ? 'ailing' : 'spare'
}

/** A node may stop if that ends nothing that works. A code of a later release forbids it. */
export function decideStop(rolling: HealthAnswer, probe: ProbeResult, wait: Wait): 'stop' | 'wait' | 'refuse' {
  if (rolling.ok) return 'stop'
  const codes = [...codesOf(rolling)]
  // A fenced node before release 0.11 says nothing about the quorum.
  if (rolling.codes === undefined && codes.includes('fenced') && wait.before !== undefined)
    codes.push(...codesOf(wait.before).filter((code) => code === 'needed-by-quorum'))
  const harmless: Code[] = [...ownFaults, 'below-min-isr']
  // No follower can copy from this node, so none would ever relieve it.
  if (probe.failedAt === 'write') harmless.push('only-in-sync-replica', 'partitions-depend')
  // Two nodes with wrong addresses would wait for each other.
  if (codes.includes('own-address-unreachable')) harmless.push('peer-unreachable')
  // A node without a fault of its own still serves the reads of such partitions, so the others get the whole time.
  const isWell = probe.failedAt === undefined && !codes.some((code) => ownFaults.includes(code))
  if (
    (isWell ? wait.waitedMs >= wait.limitMs : isOutOfPatience(wait)) &&
    codes.every((code) => harmless.includes(code))
  )
    return 'stop'
  return wait.waitedMs < wait.limitMs ? 'wait' : 'refuse'
}

/** A node that is not ready may still vote. It restarts in the end, because the missing voter may be the next to be mended. */
export function mayMend(rolling: HealthAnswer, wait: Wait): boolean {
  return !codesOf(rolling).includes('needed-by-quorum') || isOutOfPatience(wait)
}

/** `started`: ready, or waiting for peers that may be the next to be mended. `in-sync`: at most other nodes are behind. */
export type Goal = 'started' | 'ready' | 'in-sync'

export interface Progress extends Wait {
  /** The rolling check for `in-sync`, and otherwise the readiness check. */
  readonly report: HealthAnswer
  /** The time since the node has loaded its logs. */
  readonly upMs: number
  /** The probe from before the change. */
  readonly probeBefore?: ProbeResult | undefined
}

export function hasReached(goal: Goal, progress: Progress): boolean {
  const { report, upMs, before, probeBefore } = progress
  if (report.ok) return true
  if (goal !== 'in-sync') return goal === 'started' && upMs >= Math.min(peerWaitMs, progress.limitMs / 2)
  // The change is not to blame for problems that the node had before.
  const excused = [...needs, 'below-min-isr', ...(before && isOutOfPatience(progress) ? codesOf(before) : [])]
  // A fenced broker has left its ISRs, which a node before release 0.11 does not say.
  if (excused.includes('fenced')) excused.push('replicas-behind')
  // Replication was broken already, so the node may now follow a leader that is the next to be mended.
  const wasBroken = probeBefore?.failedAt === 'write' || before?.codes?.includes('below-min-isr') === true
  if (wasBroken && isOutOfPatience(progress)) excused.push('replicas-behind')
  return codesOf(report).every((code) => excused.includes(code))
}

/** True if the probe fails at a step that it passed before. */
export function isWorse(before: ProbeResult, after: ProbeResult): boolean {
  const passed = ({ failedAt }: ProbeResult) =>
    failedAt === undefined ? probeSteps.length : probeSteps.indexOf(failedAt)
  return passed(after) < passed(before)
}

export interface Trial {
  /** False on a new host. */
  readonly hasWayBack: boolean
  /** Set if the node has missed a goal, with its last report. */
  readonly miss?: { readonly text: string; readonly report?: HealthAnswer } | undefined
  readonly probes?: { readonly before: ProbeResult; readonly after: ProbeResult } | undefined
}

/** `leave`: the change has failed, but the node stays as it is. */
export type Verdict = { readonly action: 'keep' } | { readonly action: 'take-back' | 'leave'; readonly fault: string }

const losses: Readonly<Record<ProbeStep, string>> = {
  login: 'The node no longer serves the admin',
  create: 'The node can no longer be given a partition',
  write: 'The node no longer takes writes with acks=all',
  read: 'The node no longer serves reads',
}

export function judgeChange({ hasWayBack, miss, probes }: Trial): Verdict {
  const action = hasWayBack ? 'take-back' : 'leave'
  // Such a node goes back even if it is needed: the restart takes seconds, and the fault would last.
  if (probes?.after.failedAt !== undefined && isWorse(probes.before, probes.after))
    return { action, fault: `${losses[probes.after.failedAt]}: ${probes.after.reason}` }
  if (miss === undefined) return { action: 'keep' }
  if (miss.report !== undefined && standingOf(miss.report) === 'needed')
    return { action: 'leave', fault: `${miss.text}. The cluster needs the node, so it keeps running` }
  return { action, fault: miss.text }
}
