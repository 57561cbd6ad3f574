/** The runbook "Replace passwords and the CA", under a writer that connects anew for each record. */
import { doesNotMatch, equal, match, ok } from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inlineCommand, readmeExample } from '../../support/manual/readme.ts'
import { type Operator, three } from './operator.ts'
import { firstDeploy } from './scenarios.ts'

const maxPauseMs = 2000

async function underWriter(operator: Operator, name: string, change: () => Promise<unknown>): Promise<void> {
  await (await firstDeploy(operator)).verify()
  const load = await operator.startLoad(true)
  const { pauseMs } = await load.during(change)
  console.log(`Figure: ${name} paused writes for ${pauseMs} ms, and all ${await load.verify()} records were read back`)
  ok(pauseMs < maxPauseMs, `writes paused for ${pauseMs} ms`)
}

export async function newPasswords(operator: Operator): Promise<void> {
  await underWriter(operator, 'the new passwords', () =>
    operator.run(`cp -a rookery-cluster leaked\n${readmeExample('secrets-passwords', '')}`),
  )
  const [old, present] = ['leaked', 'rookery-cluster'].map(
    (folder) => JSON.parse(readFileSync(join(operator.path, folder, 'operator/cluster.json'), 'utf8')).passwords,
  )
  for (const user of ['admin', 'node']) {
    const logIn = (password: string) =>
      `sed 's/username=.*/username="${user}" password="${password}";/' leaked/operator/admin.properties >login\nrookery users list --command-config login`
    await operator.fails(logIn(old[user]), 1, /invalid credentials/)
    doesNotMatch(await operator.run(logIn(present[user])), /interim/)
  }
  for (const host of three) {
    const statusWith = async (password: string) =>
      (await fetch(`http://${host}:9644/metrics`, { headers: { authorization: `Basic ${btoa(`admin:${password}`)}` } }))
        .status
    for (const name of ['console', 'metrics']) equal(await statusWith(present[name]), 200)
    for (const name of ['console', 'metrics']) equal(await statusWith(old[name]), 401)
    const files = await operator.machines.run(host, "sudo sh -c 'cat /var/lib/rookery/*.* /opt/rookery/deployed/*'")
    doesNotMatch(files, new RegExp([...Object.values(old), 'interim'].join('|')))
  }
  await operator.run(inlineCommand('rookery init --apply-password console'))
  match(await operator.run('rookery deploy'), /Nothing to change/)
}

export async function newAuthority(operator: Operator): Promise<void> {
  const updateApplication = () => {
    const path = join(operator.path, 'shop/rookery.json')
    const ca = readFileSync(join(operator.path, 'rookery-cluster/operator/ca.pem'), 'utf8')
    writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), tls: { ca } }))
  }
  await underWriter(operator, 'the new CA', async () => {
    const atOnce =
      'cp -a rookery-cluster hasty; for stage in trust use; do rookery init --dir hasty --new-ca $stage; done'
    await operator.fails(`${atOnce}\nrookery deploy --dir hasty`, 2, /applications would be locked out/)
    await operator.run(readmeExample('secrets-ca-trust', ''))
    updateApplication()
    await operator.run(readmeExample('secrets-ca-use', ''))
    await operator.run(readmeExample('secrets-ca-finish', ''))
    updateApplication()
    await operator.run(readmeExample('secrets-keys', ''))
  })
  await operator.fails('rookery topics list --command-config shop/java.properties', 1, /certificate/)
  for (const host of three)
    equal(await operator.machines.run(host, 'sudo grep -c BEGIN /var/lib/rookery/ca.pem'), '1\n')
}
