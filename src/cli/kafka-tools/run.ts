/**
 * Kafka's command line tools as thin wrappers over `client/engine/`, so that health checks and scripts written for a Kafka image
 * keep working. They take Kafka's flags and give the exit codes and standard output of Kafka 4.4. They run as
 * `rookery kafka-topics ...`; the image links Kafka's file names to that.
 */
import { type Command, CommanderError } from 'commander'
import { UsageError } from '../exit.ts'
import { note } from '../terminal/output.ts'

const tools = new Map<string, () => Promise<{ command(): Command }>>([
  ['kafka-acls', () => import('./acls.ts')],
  ['kafka-broker-api-versions', () => import('./broker-api-versions.ts')],
  ['kafka-configs', () => import('./configs.ts')],
  ['kafka-console-consumer', () => import('./console-consumer.ts')],
  ['kafka-console-producer', () => import('./console-producer.ts')],
  ['kafka-consumer-groups', () => import('./consumer-groups.ts')],
  ['kafka-consumer-perf-test', () => import('./consumer-perf-test.ts')],
  ['kafka-producer-perf-test', () => import('./producer-perf-test.ts')],
  ['kafka-topics', () => import('./topics.ts')],
])

/** Runs the tool of that file name, with or without `.sh`. Returns the exit code: as in Kafka, 1 for any failure. */
export async function runKafkaTool(fileName: string, args: readonly string[]): Promise<number> {
  try {
    const name = fileName.replace(/\.sh$/, '')
    const load = tools.get(name)
    if (load === undefined) throw new UsageError(`Unknown tool ${name}: expected ${[...tools.keys()].join(', ')}`)
    const command = (await load()).command().name(name)
    await command.parseAsync(args, { from: 'user' })
    return 0
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode
    const { reportOf } = await import('../terminal/error-report.ts')
    note(`Error: ${reportOf(error).text}`)
    return 1
  }
}
