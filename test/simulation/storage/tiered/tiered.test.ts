import { expect, test } from 'vitest'
import { timeout } from '../../simulator/series.ts'
import { runTiered } from './run.ts'

test('a share fetch does not wait for a store that hangs', { timeout }, async () => {
  await expect(runTiered({ seed: 5, steps: ['outage'] })).resolves.toBeDefined()
})
