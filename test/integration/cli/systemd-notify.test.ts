import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { NodeView } from '../../../src/broker/node/index.ts'
import { reportStartToSystemd } from '../../../src/cli/start/systemd.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

test('systemd learns of the start although it has missed an extension and the first report', async () => {
  await using folder = await temporaryFolder()
  const log = join(folder.path, 'messages')
  writeFileSync(log, '')
  const failsTwice = `#!/bin/sh\necho "$1" >>'${log}'\n[ "$(wc -l <'${log}')" -gt 2 ]\n`
  writeFileSync(join(folder.path, 'systemd-notify'), failsTwice, { mode: 0o755 })
  vi.stubEnv('PATH', `${folder.path}:${process.env.PATH}`).stubEnv('NOTIFY_SOCKET', join(folder.path, 'socket'))
  onTestFinished(() => void vi.unstubAllEnvs())
  const health = async () => ({ ok: readFileSync(log, 'utf8') !== '', state: 'recovering' })

  await reportStartToSystemd({ health } as unknown as NodeView, silentLogger)

  expect(readFileSync(log, 'utf8')).toBe('EXTEND_TIMEOUT_USEC=60000000\nREADY=1\nREADY=1\n')
})
