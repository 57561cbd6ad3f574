/** Declares `backup` and `restore`. */
import type { Command } from 'commander'
import type * as backupCommands from '../commands/backup.ts'
import { connected, duration, metricsAddress, topicPatterns, withBucket } from '../options.ts'

const load = () => import('../commands/backup.ts')

function withStore(command: Command, flag: 'to' | 'from'): Command {
  command
    .argument('[topics...]', `${topicPatterns}; all by default`)
    .requiredOption(`--${flag} <location>`, 'a directory, or s3://bucket/prefix')
  return withBucket(command)
}

function reading(command: Command): Command {
  return withStore(command, 'from')
    .option('--until <time>', 'only records up to this time: 2026-01-31T12:00:00Z, or 90m for that long ago')
    .option('--cluster-id <id>', 'the cluster whose backup is meant, if the location has several')
}

export function addBackup(program: Command): void {
  const backup = program.command('backup').description('back up a running cluster, and check a backup')
  const create = backup.command('create', { isDefault: true }).description('copy the records that the backup lacks')
  withStore(connected(create, 'print one line of JSON for each snapshot'), 'to')
    .option('--follow', 'keep running, with a snapshot in each interval')
    .option('--interval <duration>', 'with --follow: the time between snapshots (default: 5m)', duration)
    .option('--keep <duration>', 'how far back a restore can go; the location remembers it (default: 7d)', duration)
    .option('--shorten-keep', 'let --keep replace a longer time that the location remembers')
    .option('--accept-loss', 'let the topics and records that the cluster has lost expire from the backup')
    .addOption(metricsAddress())
    .action(async (topics: string[], options: backupCommands.CreateOptions) => (await load()).create(topics, options))
  reading(backup.command('verify').description('read all of a backup, and report what is missing or damaged'))
    .option('--json', 'print JSON instead of text')
    .action(async (topics: string[], options: backupCommands.ReadOptions) => (await load()).verify(topics, options))
}

export function addRestore(program: Command): void {
  reading(connected(program.command('restore').description('fill topics from a backup, with the same offsets')))
    .option('--keep-records', 'set retention.ms=-1, so that old records stay')
    .option('--skip-damaged', 'pass over damaged and missing objects, and name the offsets that are lost')
    .option('--no-verify', 'do not read the whole backup once before anything is changed')
    .action(async (topics: string[], options: backupCommands.RestoreOptions) => (await load()).restore(topics, options))
}
