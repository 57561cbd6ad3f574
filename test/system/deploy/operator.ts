/** The operator's shell, which follows the guide. */
import { equal, match } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { issueCertificate } from '../../../src/foundation/platform/index.ts'
import { openGuideShell } from '../../support/manual/guide-shell.ts'
import { readmeExample } from '../../support/manual/readme.ts'
import { startLoad } from './load.ts'
import { type Machines, shell as runShell } from './machines.ts'

export interface Programs {
  /** The archive of this checkout. */
  readonly archive: string
  /** The archive of an earlier release. */
  readonly earlier?: string
  /** A fresh clone with its dependencies. With it, the operator's `rookery` is the guide's alias, which builds its archive. */
  readonly clone?: string
}

export const three = ['kafka-1', 'kafka-2', 'kafka-3']
export const example = (mark: string) => readmeExample(mark, '')

export type Operator = Awaited<ReturnType<typeof openOperator>>

export async function openOperator(machines: Machines, programs: Programs) {
  const shell = await openGuideShell()
  const { archive, clone } = programs
  const alias = clone && `cd '${clone}'\n${example('deploy-clone').split('\n')[1]}\ncd '${shell.path}'\n`
  const login = `[ ! -e rookery-cluster ] || ${example('init-doctor').split('\n')[0]}\n`
  const flags = clone === undefined ? ` --yes --archive '${archive}'` : ' --yes'
  const scriptOf = (script: string) =>
    `${alias ?? ''}${login}${script.replace(/rookery deploy(?!.*--archive)/g, `$&${flags}`)}`
  const attempt = async (script: string) => {
    const startMs = performance.now()
    const outcome = await shell.attempt(scriptOf(script), 900_000)
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
    console.log(`$ ${script.trim()}\n${outcome.stdout}${outcome.stderr}(exit ${outcome.exitCode}, ${seconds} s)\n`)
    return { exitCode: outcome.exitCode, text: outcome.stdout + outcome.stderr }
  }
  const nodes = new Set(three)
  return {
    ...programs,
    machines,
    /** The machines that the load watches. */
    nodes,
    path: shell.path,
    attempt,
    /** Starts a deploy of the archive that the test can interrupt. */
    startDeploy: () => shell.start(`setsid rookery deploy --yes --archive '${archive}'`),
    async run(script: string): Promise<string> {
      const { exitCode, text } = await attempt(script)
      equal(exitCode, 0, script)
      return text
    },
    async fails(script: string, expectedCode: number, message: RegExp): Promise<string> {
      const { exitCode, text } = await attempt(script)
      match(text, message)
      equal(exitCode, expectedCode, script)
      return text
    },
    startLoad: (reconnects = false) =>
      startLoad(() => JSON.parse(readFileSync(join(shell.path, 'shop/rookery.json'), 'utf8')), nodes, reconnects),
    /** Copies a file or folder of the operator to the home directory of ops. */
    copy: (path: string, name: string) =>
      runShell(`cp -r '${path}' '${machines.pathOn(name, 'home/ops')}'`, shell.path),
    /** Writes a node.pem of the folder's CA to the home directory of ops. It has expired, or does so after `validMs`. */
    async copyExpiredCertificate(name: string, folder = 'rookery-cluster', validMs = -60_000): Promise<void> {
      const read = (file: string) => readFile(join(shell.path, folder, 'operator', file), 'utf8')
      const { key, certificate } = issueCertificate(
        { key: await read('ca.key'), certificate: await read('ca.pem') },
        name,
        validMs,
      )
      await writeFile(machines.pathOn(name, 'home/ops/node.pem'), key + certificate)
    },
    /** Puts Node and `rookery` in /usr/local/bin, as an operator of install.sh does with npm. */
    installGlobally: (name: string, from: string) =>
      runShell(
        `mkdir lib/rookery; tar -xzf '${from}' -C lib/rookery --strip-components=1; chmod +x lib/rookery/dist/cli/main.js
        mv lib/rookery/bin/node bin/; ln -s ../lib/rookery/dist/cli/main.js bin/rookery; chmod -R a+rX lib`,
        machines.pathOn(name, 'usr/local'),
      ),
    /** The processes and files of the nodes. It differs if anything was restarted, written or left behind. */
    async fingerprint(names: readonly string[] = three): Promise<string[]> {
      const files =
        "find /opt /etc/systemd/system /usr/local/bin /var/lib/rookery -maxdepth 3 ! -type d ! -path '*/data/*'"
      const script = `systemctl show -p MainPID rookery; ls -A /opt; sudo ${files} -printf '%p %T@\\n' 2>&1 | sort`
      return await Promise.all(names.map((name) => machines.run(name, script)))
    },
    close: () => shell[Symbol.asyncDispose](),
  }
}
