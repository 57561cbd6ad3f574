/** Release 0.15 took names of over 16,000 characters. They stay readable and deletable, and fail no request for all of their kind. */
import { expect, onTestFinished, test } from 'vitest'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import * as make from '../../../support/clients/state-makers.ts'
import { succeeds } from '../../../support/in-process/rookery-in-process.ts'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { releasedCheckout } from '../../../support/processes/released.ts'
import { creationOf, standardAuthorizer } from '../../../support/security/acls.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const names = make.range(300).map((i) => `${i}`.padStart(20_000, 'x'))
const [first = ''] = names
const config = { ...standardAuthorizer, 'super.users': 'User:ANONYMOUS' }

test('very long names that 0.15 has stored are listed and deleted, and new ones are refused', {
  tags: 'long',
}, async () => {
  await using directory = await temporaryFolder()
  {
    await using old = await BrokerProcess.start({
      folder: directory.path,
      config,
      checkout: await releasedCheckout('0.15'),
    })
    const client = await connect(old.bootstrapServers)
    onTestFinished(() => client.close())
    await make.findCoordinators(client)
    await make.surely(() => make.createTopics(client, [make.stateTopic]))
    await make.makeMany(names.length, 10, (i) => make.surely(() => make.commit(client, names[i]!)))
    await make.surely(() => make.initTransactional(client, first))
    await make.surely(() => make.setQuotas(client, [first]))
    await client.request(apis.CreateAcls, 3, { creations: [creationOf(`allow app read group ${first}`)] })
    await old.stop()
  }
  await using broker = await BrokerProcess.start({ folder: directory.path, config })
  const client = await connect(broker.bootstrapServers)
  onTestFinished(() => client.close())
  await make.findCoordinators(client)
  const list = (kind: string) => succeeds(kind, 'list', '--json', '-b', broker.bootstrapServers)
  for (const kind of ['groups', 'acls', 'quotas']) {
    expect((await list(kind)).includes(first), kind).toBe(true)
  }
  const described = await client.request(apis.DescribeTransactions, 0, { transactionalIds: [first] })
  expect(described.transactionStates).toMatchObject([{ errorCode: ErrorCode.NONE }])
  // `kafka-consumer-groups.sh --all-groups` names all groups in one request.
  const { groups } = await client.request(apis.DescribeGroups, 5, { groups: names })
  expect(groups.filter(({ groupState }) => groupState === 'Empty')).toHaveLength(names.length)

  const { results } = await client.request(apis.DeleteGroups, 2, { groupsNames: names })
  expect(results.filter(({ errorCode }) => errorCode === ErrorCode.NONE)).toHaveLength(names.length)
  await make.setQuotas(client, [first], null)
  await succeeds('acls', 'delete', '--group', first, '--yes', '-b', broker.bootstrapServers)
  for (const kind of ['groups', 'acls', 'quotas']) expect((await list(kind)).includes(first), kind).toBe(false)

  await expect(make.commit(client, first)).rejects.toThrow()
  await broker.program.until(({ stdout }) => stdout.includes('a name of 20000 characters'), 'it logs the limit')
})
