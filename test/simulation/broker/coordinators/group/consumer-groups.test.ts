import * as fc from 'fast-check'
import { test } from 'vitest'
import { scaled } from '../../../../support/scale.ts'
import { firstSeed, seriesLength } from '../../../../support/seeds.ts'
import { timeout } from '../../../simulator/series.ts'
import { actions, runModel } from './model.ts'

// The model has lost responses, refused appends, migrations, moves and compaction.
test('a consumer group never has two owners of a partition, and has all owned in the end', { timeout }, async () => {
  await fc.assert(fc.property(actions, runModel), {
    numRuns: scaled(seriesLength(60, 200), 'ROOKERY_GROUP_MODEL_RUNS'),
    seed: firstSeed,
  })
})
