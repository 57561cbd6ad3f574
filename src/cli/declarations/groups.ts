/** Declares `groups`. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import type { CopyOptions, ResetOptions } from '../commands/group-offsets.ts'
import type * as groupCommands from '../commands/groups.ts'
import type { ImportOptions } from '../commands/import-zookeeper.ts'
import { collectList, collectNumbers, connected, positionsOption, skipsQuestion } from '../options.ts'

const skipsJobs = 'skip unfinished jobs of a queue, although their ids stay held'

export function addGroups(program: Command): void {
  const groups = program
    .command('groups')
    .description('list, describe, reset and delete consumer groups and share groups')
  connected(groups.command('list', { isDefault: true }).description('list the groups and their lag')).action(
    async (options: groupCommands.GroupsOptions) => (await import('../commands/groups.ts')).list(options),
  )
  connected(
    groups
      .command('describe')
      .description('show members, offsets and lag')
      .argument('[groups...]', 'group ids (default: all groups)'),
  ).action(async (ids: string[], options: groupCommands.GroupsOptions) =>
    (await import('../commands/groups.ts')).describe(ids, options),
  )
  connected(groups.command('delete').description('delete empty groups and their offsets').argument('<groups...>'))
    .option('-y, --yes', skipsQuestion)
    .action(async (ids: string[], options: groupCommands.DeleteOptions) =>
      (await import('../commands/groups.ts')).remove(ids, options),
    )
  connected(
    groups
      .command('reset-offsets')
      .description('preview new offsets for a group, and commit them with --execute')
      .argument('<group>')
      .option('--to <place>', `${positionsOption}, within each partition`)
      .addOption(
        new Option('--shift-by <count>', 'move each committed offset forward, or back if negative')
          .argParser(signedNumber)
          .conflicts('to'),
      )
      .option(
        '-t, --topic <topic>',
        'only this topic; repeatable (default: all topics with committed offsets)',
        collectList,
      )
      .option('-p, --partition <number>', 'only this partition of each topic; repeatable', collectNumbers)
      .option('--execute', 'set the offsets; the group must have no members')
      .option('--force', skipsJobs),
  ).action(async (id: string, options: ResetOptions) =>
    (await import('../commands/group-offsets.ts')).resetOffsets(id, options),
  )
  connected(
    groups
      .command('copy-offsets')
      .description("preview a group's offsets as those of another group, and commit them with --execute")
      .argument('<group>', 'the group to copy from')
      .argument('<target-group>', 'the group to copy to; it need not exist')
      .option('-t, --topic <topic>', 'only this topic; repeatable', collectList)
      .option('--execute', 'set the offsets; the target group must have no members')
      .option('--force', skipsJobs),
  ).action(async (source: string, target: string, options: CopyOptions) =>
    (await import('../commands/group-offsets.ts')).copyOffsets(source, target, options),
  )
  connected(
    groups
      .command('import-zookeeper')
      .description('preview the offsets that old consumers stored in ZooKeeper, and commit them with --execute')
      .argument('<group>')
      .requiredOption('--zookeeper <connect>', "the old cluster's zookeeper.connect, such as zk1:2181,zk2:2181/kafka")
      .option('--execute', 'commit the offsets; the group must have no members'),
  ).action(async (id: string, options: ImportOptions) =>
    (await import('../commands/import-zookeeper.ts')).importZooKeeper(id, options),
  )
}

function signedNumber(text: string): number {
  if (/^[+-]?\d{1,15}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Expected a whole number, such as 100 or -100.')
}
