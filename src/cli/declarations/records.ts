/** Declares `produce` and `consume`. */
import type { Command } from 'commander'
import type { ConsumeOptions } from '../commands/consume.ts'
import type { ProduceOptions } from '../commands/produce.ts'
import {
  choice,
  collect,
  collectList,
  collectNumbers,
  compression,
  connected,
  positionsOption,
  topicPatterns,
  wholeNumber,
} from '../options.ts'
import { dataFormats, parseSeparator } from '../records/data-format.ts'

export function addProduce(program: Command): void {
  const command = program
    .command('produce')
    .description('write each line of standard input, or of a file, as a record')
    .argument('<topic>')
    .option('-f, --file <file>', 'read lines from a file')
    .option(
      '-k, --key-separator <text>',
      'split each line into key and value at this text (\\t is a tab)',
      parseSeparator,
    )
    .option('--key <text>', 'the key of every record')
    .option('-H, --header <name=value>', 'a header for every record; repeatable', collect)
    .addOption(choice('--key-format <format>', 'the encoding of keys in the input', dataFormats, 'text'))
    .addOption(choice('--value-format <format>', 'the encoding of values in the input', dataFormats, 'text'))
    .option('--key-schema <subject>', 'for the format schema: a subject, or a schema id (default: TOPIC-key)')
    .option('--value-schema <subject>', 'for the format schema: a subject, or a schema id (default: TOPIC-value)')
    .option('--key-message <name>', 'the Protobuf message of keys (default: the first in the schema)')
    .option('--value-message <name>', 'the Protobuf message of values (default: the first in the schema)')
    .option('--null <text>', 'treat a key or value equal to this text as null; a null value is a tombstone')
    .option('-p, --partition <number>', 'write to this partition, regardless of the key', wholeNumber(0))
    .option(
      '--partition-by-key',
      'with --json: ignore the partition of each line that has a key, as for a topic with more partitions',
    )
    .option('-n, --max <count>', 'stop after this many lines', wholeNumber(1))
    .option('--rate <count>', 'maximum records per second', wholeNumber(1))
    .option('--delay <duration>', 'deliver each record this much later, through TOPIC.scheduled: 90s, 1h30m, 7d')
    .option('--at <time>', 'deliver each record at this time: ISO 8601 with Z or an offset')
    .addOption(compression())
    .addOption(
      choice(
        '--acks <acks>',
        'wait for all in-sync replicas (all), the leader (1), or no acknowledgement (0)',
        ['all', '1', '0'],
        'all',
      ),
    )
  connected(command, 'read JSON objects in the format of `consume --json`, and print the result as JSON').action(
    async (topic: string, options: ProduceOptions) => (await import('../commands/produce.ts')).produce(topic, options),
  )
}

export function addConsume(program: Command): void {
  const command = program
    .command('consume')
    .description('print records as they arrive, until Ctrl-C')
    .argument('<topics...>', topicPatterns, collectList)
    .option('--from <place>', `${positionsOption} (default: latest; with --exit or --until: beginning)`)
    .option('--until <place>', 'stop before this offset or time, or at the end if that comes first')
    .option('--last <count>', 'print this many of the newest records in timestamp order, then stop', wholeNumber(1))
    .option('-p, --partition <number>', 'only this partition; repeatable', collectNumbers)
    .option('-n, --max <count>', 'stop after this many records', wholeNumber(1))
    .option('-e, --exit', 'stop at the current end of the topic')
    .option('-g, --group <group>', 'consume as a member of this group, and commit the printed records')
    .option('--share', 'treat --group as a share group: take records from a queue, and accept the printed ones')
    .option('--no-commit', 'do not commit offsets for the group')
    .addOption(
      choice(
        '--isolation <level>',
        'read_uncommitted also prints the records of aborted and open transactions (default: read_committed)',
        ['read_committed', 'read_uncommitted'],
      ),
    )
    .option('--key <text>', 'only records with this key')
    .option(
      '-k, --key-separator <text>',
      'print the key and this separator before each value (\\t is a tab)',
      parseSeparator,
    )
    .addOption(choice('--key-format <format>', 'the encoding for printing keys', dataFormats, 'text'))
    .addOption(choice('--value-format <format>', 'the encoding for printing values', dataFormats, 'text'))
    .option('--null <text>', 'the text to print for a null key or value', 'null')
    .option('-d, --details', 'print partition, offset, time, key and headers before each record')
    .option(
      '-f, --format <pattern>',
      'the output format: %t topic, %p partition, %o offset, %d time, %T time in ms, %k key, %v value, %h headers',
    )
  connected(command, 'print one JSON object per record').action(async (topics: string[], options: ConsumeOptions) =>
    (await import('../commands/consume.ts')).consume(topics, options),
  )
}
