/** A process that clears the queue of `fillToClear`. Its arguments are the broker, the topic, the state and the number of jobs. */
import { openQueue } from '../../src/queue.ts'
import { figures } from './usage.ts'

const [bootstrapServers = '', topic = '', state, jobCount] = process.argv.slice(2)
await using queue = await openQueue({ bootstrapServers, topic, timeoutMs: 120_000 })
const startMs = performance.now()
const { cleared } = await queue.clear(state as 'waiting')
figures['jobs/s'] = (1000 * cleared) / (performance.now() - startMs)
if (cleared !== Number(jobCount)) throw new Error(`${cleared} of ${jobCount} jobs were cleared`)
