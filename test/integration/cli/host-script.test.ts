import { expect, test } from 'vitest'
import { root } from '../../support/manual/readme.ts'
import { describeWithPeer } from '../../support/processes/peers.ts'
import { runPeer } from '../../support/processes/programs.ts'

describeWithPeer('shellcheck', 'the shell functions of rookery deploy', (shellcheck) => {
  test('pass shellcheck', async () => {
    const { exitCode, output } = await runPeer(shellcheck, ['src/cli/deploy/host.sh'], { cwd: root })
    expect(exitCode, output).toBe(0)
  })
})
