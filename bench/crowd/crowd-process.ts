// A crowd, in a process of its own so that it doesn't delay the application's timers.
// It connects, and sends 0. A message with a number of seconds starts the load, which ends with its rate as a message.
import { once } from 'node:events'
import { RawConnection } from '../load/raw-connection.ts'
import { sleep } from '../rig/waiting.ts'
import { clientIds, crowds } from './cases.ts'

const [name, ids, port] = process.argv.slice(2) as [string, keyof typeof clientIds, string]
const crowd = crowds.find((each) => each.name === name)!
const partitions = Array.from({ length: crowd.partitions }, (_, index) => index)
const senders: (() => void)[] = []
let responses = 0

process.once('disconnect', () => process.exit())
for (let index = 0; index < crowd.connections; index++) {
  const frame = crowd.frameOf(partitions, clientIds[ids](index))
  const connection = await RawConnection.connect(Number(port), (error) => console.error(`The crowd: ${error.message}`))
  // The first append to a partition creates its files, which takes many seconds under a CPU limit.
  if (index === 0) {
    connection.send(frame)
    await new Promise((resolve) => connection.onResponse(resolve))
  }
  connection.onResponse((response) => {
    if (!crowd.errorOf?.(response)) responses++
    connection.send(frame)
  })
  senders.push(() => connection.send(frame))
}
process.send!(0)
const [seconds] = (await once(process, 'message')) as [number]
for (const send of senders) for (let count = 0; count < crowd.inFlight; count++) send()
await sleep(seconds * 1000)
process.send!(responses / seconds)
