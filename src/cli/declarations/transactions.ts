/** Declares `transactions`. */

import { type Command, Option } from 'commander'
import type * as transactionCommands from '../commands/transactions.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import { collectList, connected, durationIn, skipsQuestion } from '../options.ts'

export function addTransactions(program: Command): void {
  const transactions = program.command('transactions').description('list, describe and abort transactions')
  const withHanging = (command: Command) =>
    connected(command)
      .option('--hanging', 'transactions that are open in a partition and unknown to their coordinator')
      .option('-t, --topic <topic>', 'with --hanging: search only this topic; repeatable', collectList)
      .option(
        '--idle <minutes>',
        'with --hanging: only if the last record is at least this old',
        durationIn('minutes', 0),
        15,
      )
  withHanging(
    transactions.command('list', { isDefault: true }).description('list transactional ids and their states'),
  ).action(async (options: transactionCommands.ListOptions) =>
    (await import('../commands/transactions.ts')).list(options),
  )
  connected(
    transactions
      .command('describe')
      .description('show producer, age, timeout and partitions')
      .argument('[ids...]', 'transactional ids; all by default'),
  ).action(async (ids: string[], options: ClusterCommandOptions) =>
    (await import('../commands/transactions.ts')).describe(ids, options),
  )
  withHanging(
    transactions
      .command('abort')
      .description('abort open transactions and fence their producers, or abort hanging ones')
      .argument('[ids...]', 'transactional ids'),
  )
    .addOption(
      new Option(
        '--if-unknown <outcome>',
        'with --hanging: how to end one whose outcome is unknown, as after a quorum rescue',
      ).choices(['abort', 'commit']),
    )
    .option('-y, --yes', skipsQuestion)
    .action(async (ids: string[], options: transactionCommands.AbortOptions) =>
      (await import('../commands/transactions.ts')).abort(ids, options),
    )
}
