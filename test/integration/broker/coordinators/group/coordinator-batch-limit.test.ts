import { expect, onTestFinished, test } from 'vitest'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../../src/index.ts'
import { accepted, connect, setTopicConfig } from '../../../../support/clients/requests.ts'

test('a coordinator follows a change of max.message.bytes on its topic', async () => {
  const broker = await startBroker({ config: { listeners: 'PLAINTEXT://127.0.0.1:0', 'message.max.bytes': 500 } })
  onTestFinished(() => broker.stop())
  const client = await connect(Number(broker.bootstrapServers.split(':').at(-1)))
  onTestFinished(() => client.close())
  const transactionalId = 'a'.repeat(1000)
  const body = { transactionalId, transactionTimeoutMs: 60_000 }
  const init = () => accepted('InitProducerId', () => client.request(apis.InitProducerId, 5, body))
  await accepted('FindCoordinator', () => client.request(apis.FindCoordinator, 2, { key: transactionalId, keyType: 1 }))
  await expect(init()).rejects.toThrow('UNKNOWN_SERVER_ERROR')

  await setTopicConfig(client, '__transaction_state', 'max.message.bytes', '5000')
  expect(await init()).toMatchObject({ errorCode: ErrorCode.NONE })
})
