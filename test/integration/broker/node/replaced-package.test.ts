import { expect, test } from 'vitest'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

/** After SIGUSR2 no import finds its file, as after an install of another version. */
const hook = `import { registerHooks } from 'node:module'
  import running from 'node:process'
  running.on('SIGUSR2', () => {
    registerHooks({ resolve: (name, context, next) => next(name.startsWith('.') ? './gone.js' : name, context) })
    console.error('REPLACED')
  })`

test('a node whose package was replaced survives its first scrape and visitor, and stops cleanly', async () => {
  await using folder = await temporaryFolder()
  const [port] = await freePorts(1)
  await using node = await BrokerProcess.start({
    folder: folder.path,
    config: { 'http.port': port!, 'http.host': '127.0.0.1' },
    nodeOptions: ['--import', `data:text/javascript,${encodeURIComponent(hook)}`],
  })
  node.program.kill('SIGUSR2')
  await node.program.until(({ stderr }) => stderr.includes('REPLACED'), 'its files are gone')
  const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status
  expect([await statusOf('/metrics'), await statusOf('/'), await statusOf('/readyz')]).toEqual([500, 500, 200])
  const { exitCode, output } = await node.stop()
  expect(exitCode, output).toBe(0)
})
