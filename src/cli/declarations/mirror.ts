/** Declares `mirror`. */

import type { Command } from 'commander'
import type * as mirrorCommands from '../commands/mirror.ts'
import {
  collect,
  collectList,
  connected,
  durationIn,
  metricsAddress,
  skipsQuestion,
  topicPatterns,
  wholeNumber,
} from '../options.ts'

const load = () => import('../commands/mirror.ts')

export function addMirror(program: Command): void {
  const mirror = program.command('mirror').description('copy topics from another cluster, with the same offsets')
  const subcommand = (name: string, description: string, other: 'from' | 'to', json?: string) =>
    connected(mirror.command(name).description(description), json)
      .argument('[topics...]', `${topicPatterns}; all by default`, collectList)
      .option(
        `--${other} <servers>`,
        `host:port of the ${other === 'from' ? 'source' : 'former source'}, comma-separated`,
      )
      .option(`--${other}-config <file>`, "Kafka's client settings for TLS and login there")
  const copying = (command: Command) =>
    command
      .option('--acls', "add the source's ACLs too")
      .option('--quotas', "set the source's quotas too")
      .option('--defaults', "set the source's defaults for topics too, unless they would harm other topics here")
      .option('--skip-deleted', 'go on after records that the source deleted before they were copied')
  const adopt = [
    '--adopt',
    "continue topics here that have the source's first records, and replace their groups' offsets",
  ] as const
  const wait = [
    '--wait <seconds>',
    'how long to wait for the applications to stop',
    durationIn('seconds', 1),
    600,
  ] as const
  const ignoreGroup = [
    '--ignore-group <group>',
    "don't wait for this group, which uses none of the topics; repeatable",
    collect,
  ] as const

  subcommand('check', 'list what would not move or would behave otherwise, and change nothing', 'from').action(
    async (topics: string[], options: mirrorCommands.SourceOptions) => (await load()).check(topics, options),
  )
  copying(subcommand('run', 'follow the source until its topics are promoted', 'from', 'print progress as JSON lines'))
    .option(...adopt)
    .addOption(metricsAddress())
    .action(async (topics: string[], options: mirrorCommands.RunOptions) => (await load()).run(topics, options))
  subcommand('status', 'show lag, groups, and all that was not copied', 'from')
    .option('--max-lag <records>', 'exit with 1 if a topic is further behind', wholeNumber(0))
    .action(async (topics: string[], options: mirrorCommands.StatusOptions) => (await load()).status(topics, options))
  copying(subcommand('promote', 'wait until the source is unused, copy the rest, and make the topics writable', 'from'))
    .option(...adopt)
    .option(...wait)
    .option(...ignoreGroup)
    .option('--force', 'the source is gone: take the topics as they are, and abort their open transactions')
    .option('-y, --yes', skipsQuestion)
    .action(async (topics: string[], options: mirrorCommands.PromoteOptions) => (await load()).promote(topics, options))
  subcommand('finish', "end the way back, and hide the topics' mirror.* settings from other tools", 'from')
    .option('--append-late', 'append the records that reached the source after the promotion')
    .option(...ignoreGroup)
    .option('--force', 'give up late records; without --from if the source is gone')
    .option('-y, --yes', skipsQuestion)
    .action(async (topics: string[], options: mirrorCommands.FinishOptions) => (await load()).finish(topics, options))
  copying(subcommand('copy', 'copy topics once, and make them writable', 'from'))
    .option('--since <time>', 'only records from this time on: 2026-01-31T12:00:00Z, or 90m for that long ago')
    .action(async (topics: string[], options: mirrorCommands.CopyOptions) => (await load()).copy(topics, options))
  subcommand('back', 'produce the records since the promotion to the former source, and move the groups', 'to')
    .option(...wait)
    .option(...ignoreGroup)
    .option('--keep-late', 'go on after records that only the former source got since the promotion')
    .action(async (topics: string[], options: mirrorCommands.BackOptions) => (await load()).back(topics, options))
}
