import { join } from 'node:path'
import { appendRow, type Row, readRows } from '../report/rows.ts'
import type { Mark } from './log-marks.ts'
import { type ApplicationId, systems } from './plan.ts'
import type { Gap } from './pulse.ts'

/** The raw observations of one run. Times are milliseconds after the fault. */
export interface Observation {
  readonly victim: number
  readonly controller: number
  /** The fault's time since 1970, to find it in the logs. */
  readonly faultAtMs: number
  /** False if the run was ended at the cap. */
  readonly recovered: boolean
  /** The longest time without an acknowledgement of each partition. Equal gaps are listed once. */
  readonly gaps: readonly Gap[]
  readonly marks: readonly Mark[]
  /** For each surviving broker, the first Metadata answer without the victim. */
  readonly announcedMs: readonly number[]
  /** With idle partitions: the time at which all that the victim led had acknowledged a record. */
  readonly allWritableMs?: number | undefined
  readonly failedRequests: number
  readonly acknowledged: number
  readonly lost: number
  readonly doubled: number
  readonly groups?: readonly GroupObservation[] | undefined
  readonly applications?: readonly ApplicationObservation[] | undefined
  readonly load: Load
}

/** The longest times in which a partition made no progress. Null if one had not resumed at the end. */
export interface ApplicationObservation {
  readonly id: ApplicationId
  readonly writeMs: number | null
  readonly readMs: number | null
  /** Errors that reached the application. */
  readonly errors: number
}

export interface GroupObservation {
  readonly size: number
  /** The longest time in which some partition delivered no new record. */
  readonly gap: Gap
  /** Remaining members whose partitions were revoked or lost. */
  readonly stopped: number
  readonly readTwice: number
}

/** Use of the machine during a run. */
export interface Load {
  readonly elapsedMs: number
  /** The worst delay of the driver's timer. */
  readonly lagMs: number
  /** `others` is everything outside this system's comparison. */
  readonly cpuMs: Readonly<Record<'brokers' | 'ensemble' | 'clients' | 'others', number>>
}

/** One attempt at a run of a scenario. It has either one sample or a failure. */
export interface Attempt extends Row<Observation> {
  readonly run: number
  readonly failure?: string
}

const maxLagMs = 150
const maxOtherCores = 0.25
const maxFailures = 3

/** The rule looks at the machine only, never at the result. */
export function isDisturbed({ load }: Observation): boolean {
  return load.lagMs > maxLagMs && load.cpuMs.others > maxOtherCores * load.elapsedMs
}

/** Takes the attempts at one run. A disturbed run is repeated once, a failed one twice. */
export function needsAttempt(attempts: readonly Attempt[]): boolean {
  const observed = attempts.flatMap(({ samples }) => samples)
  if (attempts.length - observed.length >= maxFailures) return false
  return observed.length < 2 && observed.every(isDisturbed)
}

/** Takes the attempts at one scenario. The last observation of each run counts. */
export function countedRuns(attempts: readonly Attempt[]): Observation[] {
  const byRun = new Map<number, Observation>()
  for (const { run, samples } of attempts) for (const observation of samples) byRun.set(run, observation)
  return [...byRun.values()]
}

/** A comparison's folder has a file of rows for each system. */
export function readAttempts(folder: string): Attempt[] {
  return systems.flatMap(({ id }) => readRows<Attempt>(join(folder, `${id}.jsonl`)))
}

export function addAttempt(folder: string, attempt: Attempt): void {
  appendRow(join(folder, `${attempt.system}.jsonl`), attempt)
}
