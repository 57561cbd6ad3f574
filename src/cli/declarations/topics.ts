/** Declares `topics` and `offsets`. */
import { type Command, Option } from 'commander'
import type { MoveOptions } from '../cluster-changes/moves.ts'
import type { DeleteRecordsOptions } from '../commands/delete-records.ts'
import type { OffsetsOptions } from '../commands/offsets.ts'
import type * as topicCommands from '../commands/topics.ts'
import {
  collect,
  collectList,
  collectNumbers,
  connected,
  moving,
  positionsOption,
  skipsQuestion,
  topicPatterns,
  wholeNumber,
} from '../options.ts'

type AlterOptions = topicCommands.AlterOptions & MoveOptions & { readonly replicationFactor?: number }

export function addTopics(program: Command): void {
  const topics = program.command('topics').description('list, create, describe, alter and delete topics')
  connected(
    topics
      .command('list', { isDefault: true })
      .description('list the topics and their sizes')
      .argument('[topics...]', topicPatterns, collectList),
  )
    .option('--internal', 'include internal topics')
    .action(async (names: string[], options: topicCommands.ListOptions) =>
      (await import('../commands/topics.ts')).list(names, { ...options, isShorthand: topics.args[0] !== 'list' }),
    )
  connected(topics.command('create').description('create topics').argument('<topics...>', 'topic names', collectList))
    .option('-p, --partitions <count>', "number of partitions (default: the broker's num.partitions)", wholeNumber(1))
    .option(
      '-r, --replication-factor <count>',
      "replicas per partition (default: the broker's default.replication.factor)",
      wholeNumber(1),
    )
    .option('-c, --config <key=value>', 'a setting of the topic; repeatable', collect)
    .option('--if-not-exists', 'succeed if the topic already exists')
    .action(async (names: string[], options: topicCommands.CreateOptions) =>
      (await import('../commands/topics.ts')).create(names, options),
    )
  connected(
    topics
      .command('describe')
      .description('show partitions, offsets, sizes and settings')
      .argument('[topics...]', `${topicPatterns} (default: all topics)`, collectList),
  )
    .option('-a, --all', 'include broker settings and defaults')
    .action(async (names: string[], options: topicCommands.DescribeOptions) =>
      (await import('../commands/topics.ts')).describe(names, options),
    )
  const alter = connected(
    topics
      .command('alter')
      .description('add partitions, change settings or the replication factor')
      .argument('<topics...>', 'topic names', collectList),
  )
    .option('-p, --partitions <count>', 'the new total number of partitions', wholeNumber(1))
    .option('-c, --config <key=value>', 'a setting of the topic; repeatable', collect)
    .option('-d, --delete-config <key>', "a setting to reset to the broker's default; repeatable", collect)
    .option('-y, --yes', skipsQuestion)
    .addOption(
      new Option(
        '-r, --replication-factor <count>',
        'preview a plan for this many replicas; the next options apply to it',
      )
        .argParser(wholeNumber(1))
        .conflicts(['partitions', 'config', 'deleteConfig']),
    )
  moving(alter).action(async (names: string[], options: AlterOptions) => {
    const { replicationFactor } = options
    if (replicationFactor !== undefined) {
      return await (await import('../commands/rebalance.ts')).changeReplicationFactor(names, replicationFactor, options)
    }
    if (['execute', 'throttle', 'batchSize'].some((name) => alter.getOptionValueSource(name) === 'cli')) {
      alter.error('error: --execute, --throttle and --batch-size need --replication-factor')
    }
    await (await import('../commands/topics.ts')).alter(names, options)
  })
  connected(
    topics
      .command('delete')
      .description('delete topics with all their records')
      .argument('<topics...>', 'topic names', collectList),
  )
    .option('--if-exists', 'succeed if the topic does not exist')
    .option('--force', 'delete unfinished jobs of a queue, although their ids stay held')
    .option('-y, --yes', skipsQuestion)
    .action(async (names: string[], options: topicCommands.DeleteOptions) =>
      (await import('../commands/topics.ts')).remove(names, options),
    )
  connected(
    topics
      .command('delete-records')
      .description('preview the deletion of the oldest records, and delete them with --execute')
      .argument('<topics...>', 'topic names', collectList),
  )
    .requiredOption('--before <place>', `the first record to keep; latest keeps none. One of ${positionsOption}`)
    .option('-p, --partition <number>', 'only this partition of each topic; repeatable', collectNumbers)
    .option('--execute', 'delete the records')
    .option('--force', 'delete unfinished jobs of a queue, although their ids stay held')
    .action(async (names: string[], options: DeleteRecordsOptions) =>
      (await import('../commands/delete-records.ts')).deleteRecordsBefore(names, options),
    )
}

export function addOffsets(program: Command): void {
  const command = program
    .command('offsets')
    .description('show the start and end offset of each partition')
    .argument('<topic>')
    .option('--at <place>', `also show the offset at this position: ${positionsOption}`)
  connected(command).action(async (topic: string, options: OffsetsOptions) =>
    (await import('../commands/offsets.ts')).offsets(topic, options),
  )
}
