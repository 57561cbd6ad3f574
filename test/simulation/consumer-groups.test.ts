import fc from 'fast-check'
import { describe, expect, onTestFinished, test } from 'vitest'
import { ConsumerGroup } from '../../src/group/consumer/consumer-group.ts'
import { ConsumerGroups } from '../../src/group/consumer/consumer-groups.ts'
import { GroupChange } from '../../src/group/consumer/group-change.ts'
import { PropertyViolation } from './checkers/checker.ts'
import { replacing } from './cluster/replacing.ts'
import { runCluster } from './cluster/run.ts'
import { actions, runModel } from './consumer-groups/model.ts'

const timeout = 3_600_000
const modelRuns = Number(process.env.ROOKERY_GROUP_MODEL_RUNS ?? 200)

const ignoresHolders = () =>
  replacing(ConsumerGroup, 'goalOf', { call: (goalOf, args) => ({ ...goalOf(...args), holderCount: () => 0 }) })

const bugs: Readonly<Record<string, () => () => void>> = {
  'a partition is assigned while another member holds it': ignoresHolders,
  'a heartbeat without a report counts as a release': () =>
    replacing(GroupChange, 'reconcile', {
      call: (reconcile, [member, report]) => reconcile(member, { ...report, owned: report.owned ?? [] }),
    }),
  'loaded members get no session': () => replacing(ConsumerGroups, 'onLoaded', { call: () => {} }),
  "a member's records are skipped until the group's epoch is known": () =>
    replacing(ConsumerGroups, 'replay', {
      call: (replay, [record], groups) => {
        const { answers } = groups.describe(record.groupId, 0, { wallMs: 0, expiryMs: 0, monotonicMs: 0 })
        if (record.part === 'epoch' || (answers[0]!.response as { ok: boolean }).ok) replay(record)
      },
    }),
}

describe('a consumer group with lost responses, refused appends, migrations, moves and compaction', { timeout }, () => {
  test('never has two owners of a partition, and has all partitions owned in the end', () => {
    fc.assert(fc.property(actions, runModel), {
      numRuns: modelRuns,
      seed: Number(process.env.ROOKERY_GROUP_MODEL_SEED ?? 1),
    })
  })

  test.each(Object.entries(bugs))('fails its checks if %s', (_name, install) => {
    onTestFinished(install())
    const { errorInstance } = fc.check(fc.property(actions, runModel), { numRuns: 400, seed: 1, endOnFailure: true })
    expect(errorInstance).toBeInstanceOf(PropertyViolation)
  })
})

describe('a consumer group in a simulated cluster', { timeout }, () => {
  test('never has two owners of a partition under faults, and has all partitions owned after them', async () => {
    const totals: Record<string, number> = {}
    for (const seed of [1, 2]) {
      const result = await runCluster({ seed, consumerGroups: true }).catch((cause: Error) => {
        const replay = `npm run simulate -- --consumer-groups --seeds 1 --from ${seed}`
        throw new Error(`Seed ${seed} failed: ${cause.message}\nReplay it alone: ${replay}`, { cause })
      })
      for (const name of ['handovers', 'lostResponses', 'coordinatorLoads', 'offsetCompactions'] as const) {
        totals[name] = (totals[name] ?? 0) + (result[name] ?? 0)
      }
    }
    for (const [name, total] of Object.entries(totals)) expect(total, name).toBeGreaterThan(0)
  })

  test('fails its checks if a partition is assigned while another member holds it', async () => {
    onTestFinished(ignoresHolders())
    const runs = async () => {
      for (let seed = 1; seed <= 10; seed++) await runCluster({ seed, consumerGroups: true })
    }
    await expect(runs()).rejects.toThrow('a partition has at most one owner')
  })
})
