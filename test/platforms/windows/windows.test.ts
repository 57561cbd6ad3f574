/** Rookery on Node for Windows. Wine has Windows' paths and ignores case, but lets open files be renamed. */
import { cp, readFile, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { describeWithPeer } from '../../support/processes/peers.ts'
import { rookeryMain, runProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { checkout } from '../docker-files.ts'

const timeoutMs = 1_200_000
/** Wine fails a connection that asks for keep-alive. */
const withoutKeepAlive = "require('node:net').Socket.prototype.setKeepAlive = function () { return this }"

describeWithPeer('namespaces', 'Windows', (namespaces) => {
  describeWithPeer('wine', 'under Wine', (wine) => {
    /** Runs Node in a copy of the checkout that has the bundle, and packages for Windows. */
    async function runNode(...nodeArgs: string[]) {
      await using folder = await temporaryFolder()
      const cwd = folder.path
      const installed = join(dirname(wine.args[0]!), '..')
      for (const name of ['package.json', 'tsconfig.json', 'vitest.config.ts', 'proto', 'scripts', 'src', 'test']) {
        await cp(join(checkout, name), join(cwd, name), { recursive: true })
      }
      await cp(join(dirname(rookeryMain), '..'), join(cwd, 'dist'), { recursive: true })
      await symlink(join(installed, 'node_modules'), join(cwd, 'node_modules'))
      await writeFile(join(cwd, 'wine.cjs'), withoutKeepAlive)
      const env = {
        WINEPREFIX: join(installed, 'prefix'),
        WINEPATH: `Z:${installed}/bin`,
        WINEDEBUG: '-all',
        WINEDLLOVERRIDES: 'mscoree,mshtml=;winedbg.exe=d',
        NODE_OPTIONS: `--require=Z:${cwd}/wine.cjs`,
        NO_COLOR: '1',
      }
      // Node for Windows can't write to a pipe of Linux.
      const script = 'ip link set lo up; wine winecfg -v win10; "$@" </dev/null >output.txt 2>&1'
      const args = [...namespaces.args, 'sh', '-ec', script, 'sh', wine.command, ...wine.args, ...nodeArgs]
      const { exitCode, output } = await runProgram(namespaces.command, args, { cwd, env, timeoutMs })
      return { exitCode, output: output + (await readFile(join(cwd, 'output.txt'), 'utf8')) }
    }

    test('the embedded broker, rookery start and the commands work', { timeout: 2 * timeoutMs }, async () => {
      const { output } = await runNode('test/platforms/windows/cases.mjs')
      expect(output.match(/^case .*: ok$/gm), output).toHaveLength(5)
    })

    test('the smoke tests pass', { timeout: 2 * timeoutMs }, async () => {
      // One test moves a manual clock by a year, and Wine is slow at each of the event loop's turns on the way.
      const flags = ['--maxWorkers=1', `--testTimeout=${timeoutMs}`]
      const { exitCode, output } = await runNode('scripts/test.ts', ...flags, 'test/smoke')
      expect(exitCode, output).toBe(0)
      expect(output).toMatch(/Tests +\d+ passed \(\d+\)/)
    })
  })
})
