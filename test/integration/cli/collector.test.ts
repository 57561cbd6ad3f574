import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

test('V8 takes the flags of rookery start, and keeps a semi-space at 16 MiB while many objects survive', async () => {
  const program = `
    import { getHeapSpaceStatistics } from 'node:v8'
    import { tuneCollector } from ${JSON.stringify(new URL('../../../src/cli/process/collector.ts', import.meta.url))}
    tuneCollector(1)
    const kept = []
    let mostBytes = 0
    for (let i = 0; i < 2000; i++) {
      kept[i % 50] = Array.from({ length: 3000 }, (_, index) => ({ index }))
      await new Promise(setImmediate)
      const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')
      mostBytes = Math.max(mostBytes, young.space_used_size + young.space_available_size)
    }
    console.log(String(Math.round(mostBytes / 2 ** 20)))`
  const output = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], { env: {} })
  expect(output).toEqual({ stdout: '16\n', stderr: '' })
})
