/** Folders that would do harm. Every setting here has a valid value, and stops the service if all nodes get it. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict'
import { until } from '../../support/condition.ts'
import { example, type Operator, three } from './operator.ts'
import { firstDeploy, setting, shared, takenBack, unchangedBy, withoutNodeUser } from './scenarios.ts'

export async function refusedSettings(operator: Operator): Promise<void> {
  const load = await firstDeploy(operator)
  await unchangedBy(operator, load, async () => {
    for (const [line, refusal] of [
      ['http.port=9092', /given to two listeners/],
      ['node.mark.file=data/has-run', /Expected a path outside the data directories/],
    ] as const) {
      await operator.fails(`echo ${line} >>${shared}\nrookery deploy`, 2, refusal)
      await operator.run(`sed -i '$d' ${shared}`)
    }
  })
  await load.verify()
}

export async function brokenLogins(operator: Operator): Promise<void> {
  const load = await firstDeploy(operator)
  for (const name of three) await operator.machines.run(name, 'sudo cp /var/lib/rookery/ca.pem /root/')
  const wrong = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="wrong";'
  await takenBack(operator, load, 'ssl.truststore.location=/root/ca.pem', /The node has ended.*\/root\/ca.pem/s)
  await takenBack(
    operator,
    load,
    `listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=${wrong}`,
    /is not in sync after|no longer takes writes/,
  )
  await takenBack(operator, load, 'super.users=User:node', /no longer serves the admin/)
  await takenBack(operator, load, 'listener.name.sasl_ssl.ssl.client.auth=required', /no longer serves the admin/)
  await load.verify()
}

export async function brokenWrites(operator: Operator): Promise<void> {
  const load = await firstDeploy(operator)
  await takenBack(operator, load, ...withoutNodeUser)
  for (const line of ['message.max.bytes=10', 'socket.request.max.bytes=1000', 'log.message.timestamp.before.max.ms=0'])
    await takenBack(operator, load, line, /no longer takes writes with acks=all/)
  await load.verify()
}

/** The corrected folder gets through after a change that went back, and also when the mistake has reached two nodes. */
export async function correctedFolder(operator: Operator): Promise<void> {
  const load = await firstDeploy(operator)
  await setting(operator, load)
  await breakTwoNodes(operator, 'rookery deploy --no-probe')
  await operator.run('rookery deploy --wait 60\nrookery cluster --check')
  await load.verify()
}

/** Leaves a cluster in which partitions take no writes, and a corrected folder. */
async function breakTwoNodes(operator: Operator, deploy: string): Promise<void> {
  const files = ['kafka-1', 'kafka-2'].map((name) => `rookery-cluster/${name}/node.properties`).join(' ')
  await operator.attempt(`echo '${withoutNodeUser[0]}' | tee -a ${files}\n${deploy} --wait 30`)
  for (const name of ['kafka-1', 'kafka-2'])
    await operator.machines.run(name, 'sudo grep anna /var/lib/rookery/node.properties')
  await operator.run(`sed -i '$d' ${files}`)
  await operator.attempt('rookery leaders elect') // fails for a node that is fenced already
  const isUnwell = async () => (await operator.machines.attempt('kafka-1', 'rookery health --rolling')).exitCode !== 0
  await until(isUnwell, 'node 1 fails its rolling check', 120_000, 2000)
}

/** An older and an incomplete copy of the folder, a full disk, and the count of ssh's logins. */
export async function olderFolder(operator: Operator): Promise<void> {
  const { machines } = operator
  const load = await firstDeploy(operator)
  await operator.run(`cp -a rookery-cluster older\necho log.retention.hours=1440 >>${shared}`)
  const logins = async () => Number(await machines.run('kafka-1', 'sudo journalctl --unit ssh | grep -c Accepted'))
  const before = await logins()
  await operator.run('rookery deploy')
  deepEqual((await logins()) - before, 2, 'one login of the deploy, and one for the count')
  await unchangedBy(operator, load, async () => {
    await operator.fails(
      'rookery init --renew --dir older\nrookery deploy --dir older',
      2,
      /older copy.*so far: 60 days\), in orders/s,
    )
    await operator.fails(
      'cp -a rookery-cluster part; rm part/cluster.properties\nrookery deploy --dir part',
      2,
      /cluster.properties is missing/,
    )
  })
  const units = '/etc/systemd/system'
  await machines.run(
    'kafka-2',
    `sudo cp -a ${units} units; sudo mount -t tmpfs -o size=64k full ${units}; sudo cp -a units/. ${units}; sudo cp /dev/zero ${units}/filler || true`,
  )
  const own = 'rookery-cluster/kafka-2/node.properties'
  const { down } = await load.during(() =>
    operator.fails(`echo num.partitions=7 >>${own}\nrookery deploy`, 1, /the node was not stopped/),
  )
  deepEqual(down, [])
  await machines.run('kafka-2', `sudo umount ${units}`)
  match(await operator.run(`sed -i '$d' ${own}\nrookery deploy`), /Nothing to change/)
  await load.verify()
}

/** The folder and the hosts of the previous release, with the commands of both releases in turn. */
export async function previousRelease(operator: Operator): Promise<void> {
  const { machines, earlier } = operator
  await machines.boot(...three)
  await operator.run(`mkdir earlier; tar -xzf '${earlier}' -C earlier --strip-components=1`)
  const deployEarlier = `rookery deploy --yes --archive '${earlier}'`
  await operator.run(`earlier/bin/${example('init')}earlier/bin/${deployEarlier}`)
  await operator.run(example('init-user'))
  const load = await operator.startLoad()
  match(await operator.run(deployEarlier), /Nothing to change/)
  const warningsOf = { 'rookery deploy': 0, [`earlier/bin/${deployEarlier}`]: 1 }
  for (const [command, count] of Object.entries(warningsOf)) {
    const { down } = await load.during(async () => {
      const text = await operator.run(command)
      equal(text.match(/Warning: The version goes back/g)?.length ?? 0, count)
      doesNotMatch(text, /Warning(?!: The version goes back)|no write and read/)
    })
    deepEqual(down, three)
  }
  await breakTwoNodes(operator, `earlier/bin/${deployEarlier} --no-probe`)
  await operator.run(`${deployEarlier} --wait 60\nrookery cluster --check`)
  console.log(`Figure: all ${await load.verify()} acknowledged records were read back`)
}
