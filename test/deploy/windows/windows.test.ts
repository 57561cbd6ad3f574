/** The bundle on Node for Windows. Wine has Windows' paths and ignores case, but lets open files be renamed. */
import { cp, readFile, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { describeWithPeer } from '../../support/peers.ts'
import { rookeryMain, runProgram } from '../../support/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { checkout } from '../docker-files.ts'

const timeoutMs = 600_000
/** Wine fails a connection that asks for keep-alive. */
const withoutKeepAlive = "require('node:net').Socket.prototype.setKeepAlive = function () { return this }"

describeWithPeer('namespaces', 'Windows', (namespaces) => {
  describeWithPeer('wine', 'under Wine', (wine) => {
    test('the embedded broker, rookery start and the commands work', { timeout: 2 * timeoutMs }, async () => {
      await using folder = await temporaryFolder()
      const cwd = folder.path
      const installed = join(dirname(wine.args[0]!), '..')
      const rookery = join(cwd, 'rookery')
      await cp(join(dirname(rookeryMain), '..'), join(rookery, 'dist'), { recursive: true })
      for (const name of ['package.json', 'proto'])
        await cp(join(checkout, name), join(rookery, name), { recursive: true })
      await symlink(join(installed, 'node_modules'), join(cwd, 'node_modules'))
      await cp(join(import.meta.dirname, 'cases.mjs'), join(cwd, 'cases.mjs'))
      await writeFile(join(cwd, 'wine.cjs'), withoutKeepAlive)
      const env = {
        WINEPREFIX: join(installed, 'prefix'),
        WINEDEBUG: '-all',
        WINEDLLOVERRIDES: 'mscoree,mshtml=;winedbg.exe=d',
        NODE_OPTIONS: `--require=Z:${cwd}/wine.cjs`,
      }
      // Node for Windows can't write to a pipe of Linux.
      const script = 'ip link set lo up; wine winecfg -v win10; "$@" cases.mjs </dev/null >output.txt 2>&1'
      const args = [...namespaces.args, 'sh', '-ec', script, 'sh', wine.command, ...wine.args]
      const { output } = await runProgram(namespaces.command, args, { cwd, env, timeoutMs })
      const printed = await readFile(join(cwd, 'output.txt'), 'utf8')
      expect(printed.match(/^case .*: ok$/gm), output + printed).toHaveLength(5)
    })
  })
})
