/** Declares `reassign` and `leaders`. */
import type { Command } from 'commander'
import type { DemoteOptions, ElectOptions } from '../commands/leaders.ts'
import type * as reassignCommands from '../commands/reassign.ts'
import { collectList, collectNumbers, connected, size, skipsQuestion, topicPatterns, wholeNumber } from '../options.ts'

export function addReassign(program: Command): void {
  const reassign = program.command('reassign').description('move replicas of partitions between brokers')
  connected(reassign.command('list', { isDefault: true }).description('list the reassignments in progress')).action(
    async (options: reassignCommands.ReassignOptions) => (await import('../commands/reassign.ts')).list(options),
  )
  connected(
    reassign
      .command('plan')
      .description('print a plan that spreads topics over brokers, for `reassign start`')
      .argument('<topics...>', topicPatterns, collectList),
  )
    .option('--to <broker>', 'the id of a target broker; repeatable (default: all brokers)', collectNumbers)
    .option('-r, --replication-factor <count>', 'replicas per partition (default: unchanged)', wholeNumber(1))
    .action(async (names: string[], options: reassignCommands.PlanOptions) =>
      (await import('../commands/reassign.ts')).plan(names, options),
    )
  connected(
    reassign
      .command('start')
      .description("start the reassignments of a plan, in the JSON format of Kafka's own tool")
      .argument('<file>'),
  )
    .option('-w, --wait', 'wait until the reassignments finish')
    .option(
      '-t, --throttle <size>',
      'limit each broker to this many bytes per second, such as 10MiB; implies --wait',
      size,
    )
    .option('-y, --yes', skipsQuestion)
    .action(async (path: string, options: reassignCommands.StartOptions) =>
      (await import('../commands/reassign.ts')).start(path, options),
    )
  connected(
    reassign
      .command('cancel')
      .description('cancel reassignments and restore the original replicas')
      .argument('[file]', 'the plan file'),
  )
    .option('-a, --all', 'cancel all reassignments in progress')
    .option('--remove-throttle', 'with --all: also remove all throttles of single replicas, such as those of a drain')
    .option('-y, --yes', skipsQuestion)
    .action(async (path: string | undefined, options: reassignCommands.CancelOptions) =>
      (await import('../commands/reassign.ts')).cancel(path, options),
    )
}

export function addLeaders(program: Command): void {
  const leaders = program.command('leaders').description('elect leaders of partitions')
  connected(
    leaders
      .command('elect')
      .description('move leadership back to the preferred replicas')
      .argument('[topics...]', topicPatterns, collectList),
  )
    .option('-p, --partition <number>', 'only this partition of each topic; repeatable', collectNumbers)
    .option('--unclean', 'for partitions without a leader, elect any live replica, even if records are lost')
    .option('--dry-run', 'with --unclean: only show the records that may be lost')
    .option('-y, --yes', skipsQuestion)
    .action(async (names: string[], options: ElectOptions) =>
      (await import('../commands/leaders.ts')).elect(names, options),
    )
  connected(
    leaders
      .command('demote')
      .description("preview moving a broker's leaders to its in-sync followers, and move them with --execute")
      .argument('<broker>', 'a broker id', wholeNumber(0)),
  )
    .option('--execute', 'move the leaders; no records are copied')
    .action(async (brokerId: number, options: DemoteOptions) =>
      (await import('../commands/leaders.ts')).demote(brokerId, options),
    )
}
