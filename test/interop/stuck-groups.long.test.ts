/** The console's mark of a stuck group, with consumers that commit in their own ways. It takes the real 30 s. */
import { expect, test } from 'vitest'
import { connect } from '../../src/client.ts'
import { startBroker } from '../../src/index.ts'
import { callConsole } from '../support/http/console.ts'
import { describeWithPeer, type Peer } from '../support/processes/peers.ts'
import { startProgram } from '../support/processes/programs.ts'

const longWait = { timeout: 90_000, interval: 1000 }

/** `argsOf` gives the arguments of a consumer of 'orders', which commits only if `commits` is true. */
function testMark(peer: Peer, argsOf: (address: string, group: string, commits: boolean) => string[]): void {
  test('a consumer that commits nothing is stuck, and one at the last marker is not', {
    timeout: 240_000,
  }, async () => {
    await using broker = await startBroker({ topics: ['orders'] })
    await using kafka = await connect({ bootstrapServers: broker.brokers })
    await kafka.transaction(({ send }) => send('orders', { value: 'latte' }))
    const url = await broker.console()
    const describeGroup = (group: string) => callConsole(url, 'group', { group })
    const consumers = ['well', 'stuck'].map((group) =>
      startProgram(peer.command, [...peer.args, ...argsOf(broker.bootstrapServers, group, group === 'well')]),
    )
    try {
      for (const consumer of consumers) await consumer.until(({ stdout }) => stdout.includes('latte'), 'the record')
      // The console's time begins when it first sees a position, so that of 'well' is the older one.
      await expect.poll(async () => (await describeGroup('well')).lag, longWait).toBeLessThan(2)
      await expect
        .poll(async () => (await describeGroup('stuck')).stalls, longWait)
        .toMatchObject([{ topic: 'orders', partition: 0, offset: 0 }])
      expect(await describeGroup('well')).toMatchObject({ state: 'Stable', stalls: [] })
    } finally {
      for (const consumer of consumers) consumer.kill('SIGKILL')
      await Promise.all(consumers.map((consumer) => consumer.ended()))
    }
  })
}

describeWithPeer('kafka', "Java's consumer", (peer) =>
  testMark(peer, (address, group, commits) => [
    'org.apache.kafka.tools.consumer.ConsoleConsumer',
    ...['--bootstrap-server', address, '--topic', 'orders', '--group', group, '--from-beginning'],
    ...['--command-property', `enable.auto.commit=${commits}`],
  ]),
)

describeWithPeer('kcat', "librdkafka's consumer", (peer) =>
  testMark(peer, (address, group, commits) => [
    ...['-b', address, '-u', '-X', 'auto.offset.reset=earliest', '-X', `enable.auto.offset.store=${commits}`],
    ...['-G', group, 'orders'],
  ]),
)
