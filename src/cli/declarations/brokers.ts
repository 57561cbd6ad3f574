/** Declares `brokers` and `rebalance`. */

import { Argument, type Command } from 'commander'
import type { MoveOptions } from '../cluster-changes/moves.ts'
import type { RemoveOptions } from '../commands/brokers.ts'
import type { LogLevelOptions } from '../commands/log-level.ts'
import type { RebalanceOptions } from '../commands/rebalance.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import { collectList, collectNumbers, connected, durationIn, moving, topicPatterns } from '../options.ts'

export function addBrokers(program: Command): void {
  const brokers = program.command('brokers').description('list, drain and remove brokers, and change their log level')
  connected(
    brokers
      .command('list', { isDefault: true })
      .description('list the brokers with their replicas, sizes and free space'),
  ).action(async (options: ClusterCommandOptions) => (await import('../commands/brokers.ts')).list(options))
  moving(
    connected(
      brokers
        .command('drain')
        .description('preview a plan that moves all replicas off brokers, and run it with --execute')
        .argument('<brokers...>', 'broker ids', collectNumbers),
    ),
  ).action(async (ids: number[], options: MoveOptions) =>
    (await import('../commands/rebalance.ts')).drain(ids, options),
  )
  connected(
    brokers
      .command('remove')
      .description('preview the removal of drained nodes, and remove their votes and registrations with --execute')
      .argument('<brokers...>', 'node ids', collectNumbers),
  )
    .option('--execute', 'remove the nodes')
    .option('--wait <seconds>', 'how long to wait for running brokers to be stopped', durationIn('seconds', 0), 60)
    .action(async (ids: number[], options: RemoveOptions) =>
      (await import('../commands/brokers.ts')).remove(ids, options),
    )
  connected(
    brokers
      .command('log-level')
      .description('show the log levels of running brokers, or set one until their next restart')
      .addArgument(new Argument('[level]', 'the new level').choices(['debug', 'info', 'warn', 'error', 'silent'])),
  )
    .option('--broker <broker>', 'only this broker; repeatable (default: all live brokers)', collectNumbers)
    .option('-l, --logger <name>', 'only this logger, such as network; repeatable (default: root)', collectList)
    .option('--reset', 'make loggers follow root again (default: all of them)')
    .action(async (level: string | undefined, options: LogLevelOptions) =>
      (await import('../commands/log-level.ts')).logLevel(level, options),
    )
}

export function addRebalance(program: Command): void {
  moving(
    connected(
      program
        .command('rebalance')
        .description('preview a plan that evens out replicas, leaders and bytes, and run it with --execute')
        .argument('[topics...]', `${topicPatterns} (default: all topics, internal ones too)`, collectList),
    ),
  )
    .option('--exclude <broker>', 'a broker that keeps its replicas and gets no new ones; repeatable', collectNumbers)
    .action(async (names: string[], options: RebalanceOptions) =>
      (await import('../commands/rebalance.ts')).rebalance(names, options),
    )
}
