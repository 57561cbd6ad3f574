/** Declares `log`. */
import { type Command, InvalidArgumentError } from 'commander'
import { isUuid, type Uuid, zeroUuid } from '../../foundation/base/index.ts'
import type { DumpOptions, VerifyOptions } from '../commands/log.ts'
import type { RepairOptions } from '../commands/log-repair.ts'
import { wholeNumber } from '../options.ts'

export function addLog(program: Command): void {
  const log = program.command('log').description("inspect or repair a broker's data directory offline")
  log
    .command('dump')
    .description('print the batches of segments or partitions, and with --records their records')
    .argument('<paths...>', 'segments, such as orders-0/00000000000000000000.log, or directories such as orders-0')
    .option('-r, --records', 'also print the records, decoding those of __consumer_offsets')
    .option('--from <offset>', 'start at this offset', wholeNumber(0, 15))
    .option('--to <offset>', 'up to this offset', wholeNumber(0, 15))
    .option('--json', 'print one JSON object per batch and per record')
    .action(async (paths: string[], options: DumpOptions) => (await import('../commands/log.ts')).dump(paths, options))
  log
    .command('verify')
    .description('check every batch, index, snapshot and checkpoint; exit with 1 when something is wrong')
    .argument('<path>', 'a directory of log.dirs, a partition directory, or a segment')
    .option('-r, --records', 'also decompress each batch and check its records')
    .option('--json', 'print JSON instead of text')
    .action(async (path: string, options: VerifyOptions) => (await import('../commands/log.ts')).verify(path, options))
  log
    .command('repair')
    .description(
      "cut a stopped node's damaged logs after their last sound batch, and keep the rest in files; a plan without --execute",
    )
    .argument('<path>', 'a directory of log.dirs, or a partition directory')
    .option('--execute', 'repair; without it, only show what would go')
    .option('--accept-loss', 'give up the records of lost or shortened segments, if no replica has them')
    .option('--topic-id <topic=id>', 'write a lost partition.metadata with this id; repeatable', collectTopicIds)
    .option('--json', 'print JSON instead of text')
    .action(async (path: string, options: RepairOptions) =>
      (await import('../commands/log-repair.ts')).repair(path, options),
    )
}

function collectTopicIds(text: string, previous: ReadonlyMap<string, Uuid> = new Map()): ReadonlyMap<string, Uuid> {
  const [, topic, id = ''] = /^([^=]+)=(.*)$/.exec(text) ?? []
  if (topic === undefined || !isUuid(id) || id === zeroUuid)
    throw new InvalidArgumentError(
      'Expected TOPIC=ID, with an id of 22 characters as shown by rookery kafka-topics --describe.',
    )
  return new Map(previous).set(topic, id)
}
