/** Procedures on one machine: install.sh, `rookery install`, and the runbooks that need sudo. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict'
import { until } from '../../support/condition.ts'
import { readmeExample } from '../../support/manual/readme.ts'
import { type Operator, three } from './operator.ts'

const home = '/var/lib/rookery'
const host = 'kafka-6'

export async function installScript(operator: Operator): Promise<void> {
  const { machines } = operator
  await machines.boot(host)
  await operator.installGlobally(host, operator.archive)
  await operator.run(`rookery init --dir single ${host}; cp -r single/${host} first`)
  await operator.copy('first', host)
  match(await machines.run(host, 'sudo sh first/install.sh; rookery health'), /The node runs.*^ok$/ms)
}

/** Runs after `installScript`: a renewal, two wrong folders, a moved metadata log and a typo. */
export async function installScriptAgain(operator: Operator): Promise<void> {
  const { machines } = operator
  const run = (script: string) => machines.run(host, script)
  const fails = async (script: string, message: RegExp) => {
    const { exitCode, stderr, output } = await machines.attempt(host, script)
    notEqual(exitCode, 0, output)
    match(stderr, message)
  }
  await operator.run('cp -r first other; rookery init --dir single --renew')
  await operator.run('sed -i s/^node.id=1/node.id=2/ other/node.properties')
  for (const folder of ['other', `single/${host}`]) await operator.copy(folder, host)
  await operator.copyExpiredCertificate(host, 'single')

  const pid = await run(
    `echo num.partitions=3 | sudo tee -a ${home}/node.properties >/dev/null; systemctl show -p MainPID rookery`,
  )
  match(await run(`sudo sh ${host}/install.sh`), /Kept .*node.properties/)
  await fails('sudo sh other/install.sh', /belongs to another node/)
  await fails('sudo cp node.pem first/; sudo sh first/install.sh', /has expired.*Nothing was changed/)
  await run(
    `sudo cmp ${host}/node.pem ${home}/node.pem; sudo cmp first/rookery.service /etc/systemd/system/rookery.service`,
  )
  const modes = `sudo tail -1 ${home}/node.properties; sudo sh -c 'stat -c %a ${home} ${home}/*.*'; systemctl show -p MainPID rookery`
  equal(await run(modes), `num.partitions=3\n700\n${'600\n'.repeat(4)}${pid}`)

  equal(await run('sudo systemctl restart rookery; rookery health'), 'ok\n')
  const move = readmeExample('runbook-move-metadata', '').replace(/.*controller-login.*/, '')
  const setting = `echo metadata.log.dir=/metadata | sudo tee -a ${home}/node.properties`
  await run(`${move}\n${setting}\n${readmeExample('runbook-move-metadata-unit', '')}rookery health`)
  await fails(
    `sudo sed -i s/partitions=3/partitions=x/ ${home}/node.properties; sudo systemctl restart rookery`,
    /failed/,
  )
  await fails(`sudo sh ${host}/install.sh`, /num.partitions.*The node has not started/s)
}

/** Ansible's way: each machine in turn gets its folder, and runs the command from the unpacked archive. Then the runbooks. */
export async function runbooks(operator: Operator): Promise<void> {
  const { machines } = operator
  await machines.boot(...three)
  await operator.run(`rookery init ${three.join(' ')}`)
  const installAll = async () => {
    let output = ''
    for (const name of three) {
      for (const path of [operator.archive, `rookery-cluster/${name}`, 'rookery-cluster/cluster.properties'])
        await operator.copy(path, name)
      output += await machines.run(
        name,
        readmeExample('install-host', '').replaceAll('kafka-1', name).replaceAll('x64', process.arch),
      )
    }
    return output
  }
  await installAll()
  await machines.run('kafka-1', 'rookery health --rolling --wait 60')
  await operator.run(readmeExample('init-user', ''))
  const load = await operator.startLoad()
  await operator.run('echo num.partitions=2 >>rookery-cluster/cluster.properties')
  deepEqual((await load.during(installAll)).down, three)
  equal((await installAll()).match(/Nothing to change/g)?.length, 3)
  match(await operator.run('rookery deploy'), /Nothing to change/)

  // systemctl waits for as long as the node asks it to, but not for a node that its peers reject.
  await load.during(async () => {
    const dropIn = '/etc/systemd/system/rookery.service.d'
    const restart = `sudo mkdir ${dropIn}; printf '[Service]\\nTimeoutStartSec=10\\n' | sudo tee ${dropIn}/short.conf
      sudo sed -i '/controller.scram/,+1s/password="/&x/' ${home}/node.properties
      sudo systemctl daemon-reload; sudo systemctl restart rookery`
    const startMs = performance.now()
    match((await machines.attempt('kafka-3', restart)).stderr, /timeout was exceeded/)
    ok(performance.now() - startMs > 30_000, 'the node has extended the timeout once')
    await machines.run('kafka-3', `sudo rm -r ${dropIn}; sudo systemctl daemon-reload`)
    await operator.run('rookery deploy --drop-edits')
  })

  const foreign = async (name: string) => equal(await machines.run(name, `sudo find ${home} ! -user rookery`), '')
  await load.during(async () => {
    const setting = 'echo metadata.log.dir=/metadata >>rookery-cluster/kafka-2/node.properties'
    await operator.fails(`${setting}\nrookery deploy`, 2, /The metadata log is in \/var\/lib\/rookery\/data/)
    await machines.run('kafka-2', readmeExample('runbook-move-metadata', ''))
    match(await operator.run('rookery deploy\nrookery cluster --check'), /^(?!.*its vote)/s)
  })
  await load.verify()
  const count = async () =>
    Number(await operator.run('rookery consume orders --from beginning --exit 2>/dev/null | wc -l'))
  const records = await count()
  await renewalAfterExpiry(operator)

  for (const name of ['kafka-2', 'kafka-3']) await machines.destroy(name)
  await machines.boot('kafka-2', 'kafka-3')
  await operator.fails('rookery deploy', 2, /kafka-2 and kafka-3 have no data, so the quorum has lost its majority/)
  await machines.run('kafka-1', `sudo systemctl stop rookery\n${readmeExample('runbook-rescue', '')}`)
  await foreign('kafka-1')
  await operator.run('rookery deploy\nrookery cluster --check')
  equal(await count(), records)

  await Promise.all(three.map((name) => machines.run(name, 'sudo systemctl stop rookery')))
  const damage = `sudo sh -c 'printf XXXXXXXX | dd of=$(ls ${home}/data/orders-0/*.log) bs=1 seek=300 conv=notrunc'`
  match(await machines.run('kafka-3', `${damage}\n${readmeExample('runbook-damage-repair', '')}`), /The log was cut/)
  await foreign('kafka-3')
  for (const name of three) {
    await machines.run(
      name,
      `sudo rm -rf ${home}/data/__cluster_metadata-0 /metadata/__cluster_metadata-0\n${readmeExample('runbook-form-anew', '')}`,
    )
    await foreign(name)
  }
  await operator.run('rookery deploy\nrookery strays refill --execute')
  equal(await count(), records)
}

/** The certificates expire in a running cluster. The first node that gets a new one cannot connect to any other. */
async function renewalAfterExpiry(operator: Operator): Promise<void> {
  const { machines } = operator
  const install = (file: string) => `sudo install -m 600 -o rookery ${file} ${home}/node.pem`
  await Promise.all(
    three.map(async (name) => {
      await operator.copyExpiredCertificate(name, undefined, 30_000)
      await machines.run(name, install('node.pem'))
    }),
  )
  const hasExpired = async (name: string) => {
    const { stdout, stderr } = await machines.attempt(name, 'rookery health --rolling')
    return (stdout + stderr).includes('expired at')
  }
  for (const name of three) await until(() => hasExpired(name), `the certificate of ${name} expires`, 120_000, 2000)
  await machines.run('kafka-1', `${install('kafka-1/node.pem')}; sudo systemctl restart rookery`)
  for (const name of three.slice(1)) await machines.run(name, install(`${name}/node.pem`))
  await machines.run('kafka-1', 'rookery health --rolling --wait 120')
}
