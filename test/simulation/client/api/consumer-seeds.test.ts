import { test } from 'vitest'
import { expectSeedsPass, timeout } from '../../simulator/series.ts'

test('consumers and workers that block and meet hardships finish their work', { tags: 'long', timeout }, async () => {
  await expectSeedsPass(['consumers'], { seeds: 5, least: { recordsHandled: 20, hardships: 2 } })
})
