import { expect, test } from 'vitest'
import { runProgram } from '../../../../support/processes/programs.ts'

test('a cancelled timer keeps no memory, although each has another delay', async () => {
  const program = `
    import { createClientPlatform } from '${new URL('../../../../../src/foundation/platform/real/client-platform.ts', import.meta.url)}'
    const { timers } = createClientPlatform()
    const heapBytes = () => (gc(), process.memoryUsage().heapUsed)
    const before = heapBytes()
    for (let index = 0; index < 100_000; index++) timers.set(86_400_000 + index, () => {}).cancel()
    process.stdout.write(String((heapBytes() - before) / 100_000))`
  const { stdout, output } = await runProgram(process.execPath, ['--expose-gc', '--input-type=module', '-e', program])
  expect(Number.parseFloat(stdout), output).toBeLessThan(10)
})
