/** Declares `queues`. */
import { Argument, type Command } from 'commander'
import type { ClearedState } from '../../client/jobs/index.ts'
import type { ClearOptions, ListJobsOptions, RetryOptions } from '../commands/queues.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import { connected, wholeNumber } from '../options.ts'

export function addQueues(program: Command): void {
  const queues = program
    .command('queues')
    .description('show and find the jobs of share groups, retry or clear them, and pause a group')
  connected(
    queues.command('list', { isDefault: true }).description('count the waiting, running, scheduled and failed jobs'),
  ).action(async (options: ClusterCommandOptions) => (await import('../commands/queues.ts')).list(options))
  connected(
    queues
      .command('describe')
      .description("show a group's counts and its next scheduled jobs")
      .argument('<group>')
      .option('-n, --max <count>', 'the most scheduled jobs to show', wholeNumber(1), 20),
  ).action(async (id: string, options: ListJobsOptions) =>
    (await import('../commands/queues.ts')).describe(id, options),
  )
  connected(
    queues
      .command('find')
      .description('show the state of the jobs with an id, and the result of a tracked one')
      .argument('<group>')
      .argument('<id>'),
  ).action(async (group: string, id: string, options: ClusterCommandOptions) =>
    (await import('../commands/queues.ts')).find(group, id, options),
  )
  const pauses = [
    ['pause', "hand no further job to a group's workers"],
    ['resume', 'end the pause of a group'],
  ] as const
  for (const [name, text] of pauses) {
    connected(queues.command(name).description(text).argument('<group>')).action(
      async (id: string, options: ClusterCommandOptions) =>
        (await import('../commands/queues.ts')).setPaused(id, name === 'pause', options),
    )
  }
  connected(
    queues
      .command('failed')
      .description("show a group's failed jobs, or a consumer group's dead letters, with their errors")
      .argument('<group>')
      .option('-n, --max <count>', 'the most jobs to show, from the newest', wholeNumber(1), 100),
  ).action(async (id: string, options: ListJobsOptions) => (await import('../commands/queues.ts')).failed(id, options))
  connected(
    queues
      .command('retry')
      .description('preview a retry of failed jobs, and add them to their topic again with --execute')
      .argument('<group>')
      .argument('[jobs...]', 'job ids, or positions such as emails-0@17 (default: all failed jobs)')
      .option('--execute', 'add the jobs for this group; Kafka clients in other groups get them too')
      .option('-y, --yes', 'go on although the ACLs let somebody write dead letters who cannot write to the topic')
      .option('--for-group <group>', 'the group that is to run the jobs, as after a rename')
      .option('--trust-letters', "use a dead letter's text even if the job's record is deleted or differs"),
  ).action(async (id: string, jobs: string[], options: RetryOptions) =>
    (await import('../commands/queues.ts')).retry(id, jobs, options),
  )
  connected(
    queues
      .command('discard')
      .description('preview failed jobs, and take them off the list with --execute')
      .argument('<group>')
      .argument('[jobs...]', 'job ids or positions (default: all failed jobs)')
      .option('--execute', 'discard the jobs; unique ones keep their ids'),
  ).action(async (id: string, jobs: string[], options: RetryOptions) =>
    (await import('../commands/queues.ts')).discard(id, jobs, options),
  )
  connected(
    queues
      .command('clear')
      .description('preview the end of all jobs in one state, and end them with --execute')
      .argument('<group>')
      .addArgument(
        new Argument('<state>', 'running and repeated jobs stay').choices(['waiting', 'scheduled', 'failed']),
      )
      .option('--topic <topic>', "only this one of the group's topics, or one that has had no worker yet")
      .option('--execute', 'end the jobs, and free their ids'),
  ).action(async (id: string, state: ClearedState, options: ClearOptions) =>
    (await import('../commands/queues.ts')).clear(id, state, options),
  )
}
