/**
 * Keeps memory for the records that accepted jobs will still write.
 *
 * Say that the workers hang, and tracked jobs are added until the memory budget refuses one. Each job stores its state before it
 * runs. If the budget refused that too, no job could ever begin. So new records must leave room for those states, which in turn
 * are not checked against the budget.
 */
import { ownKeyByte, stateKey, stateName } from '../../foundation/jobs/index.ts'
import type { PendingRecords, RecordRole } from './pending-records.ts'

const [jobPrefix, holdPrefix] = [stateKey(stateName('job', '')), stateKey(stateName('hold', ''))]
/** A pending job turns into a hold, `job:ID` and a state. */
const growthOfPending = 2
/** An attempt, a cancellation and an end may exist at once. The bound stops a producer that writes states without jobs. */
const maxStatesPerJob = 3
/** For probes, and for the states of jobs whose own record has expired. */
const spareStates = 1000

export function roleOfStateRecord(key: Buffer): RecordRole {
  if (key[0] !== ownKeyByte) return 'other'
  const hasPrefix = (prefix: Buffer) => key.length >= prefix.length && prefix.compare(key, 0, prefix.length) === 0
  return hasPrefix(jobPrefix) ? 'job' : hasPrefix(holdPrefix) ? 'hold' : 'state'
}

/** The records that the accepted jobs of a partition are going to add. */
export function owedCountOf(pending: PendingRecords, stateRecords: PendingRecords): number {
  return (
    growthOfPending * pending.countOfRole('job') +
    Math.max(0, stateRecords.countOfRole('job') - stateRecords.countOfRole('state'))
  )
}

/** The states that may be added without a look at the memory budget. */
export function stateRoomOf(stateRecords: PendingRecords): number {
  const jobCount = stateRecords.countOfRole('job') + stateRecords.countOfRole('hold')
  return Math.max(0, maxStatesPerJob * jobCount + spareStates - stateRecords.countOfRole('state'))
}
