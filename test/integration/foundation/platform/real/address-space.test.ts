import { expect, test } from 'vitest'
import { rookeryMain, runProgram } from '../../../../support/processes/programs.ts'

test.runIf(process.platform === 'linux').each([16, 64])(
  'under a limit of %i GiB of address space, an application with a broker can still use WebAssembly',
  async (gibibytes) => {
    const program = `
      import { startBroker } from ${JSON.stringify(rookeryMain.replace(/cli.main(?=\.\w+$)/, 'index'))}
      const broker = await startBroker({ topics: ['orders'] })
      await broker.produce('orders', { value: 'tea'.repeat(200) })
      try { new WebAssembly.Memory({ initial: 1 }) } finally { await broker.stop() }`
    const command = [process.execPath, '--input-type=module', '-e', program]
    const { exitCode, output } = await runProgram('sh', [
      '-c',
      `ulimit -v ${gibibytes * 2 ** 20}; exec "$@"`,
      'sh',
      ...command,
    ])
    expect(exitCode, output).toBe(0)
  },
)
