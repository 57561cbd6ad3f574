/** Declares `quorum`. */

import type { Command } from 'commander'
import type { AddVoterOptions, RemoveVoterOptions } from '../commands/quorum.ts'
import type { FormAnewOptions } from '../commands/quorum-form-anew.ts'
import type { RescueOptions } from '../commands/quorum-rescue.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import { collect, collectNumbers, connected, directoryId, durationIn, wholeNumber } from '../options.ts'

export function addQuorum(program: Command): void {
  const quorum = program.command('quorum').description('show and change the voters of the metadata quorum')
  connected(
    quorum.command('status', { isDefault: true }).description('show the leader, voters and observers, and their lag'),
  ).action(async (options: ClusterCommandOptions) => (await import('../commands/quorum.ts')).status(options))
  connected(
    quorum
      .command('add-voter')
      .description('make a controller that observes the quorum a voter')
      .argument('<id>', "the controller's node.id", wholeNumber(0)),
  )
    .option('--endpoint <host:port>', "the controller's address (default: the address it registered)")
    .option('--directory-id <id>', "metadata directory id (default: the observer's)", directoryId)
    .option('--replace', 'first remove the voter with the same node id and a lost directory')
    .action(async (id: number, options: AddVoterOptions) => (await import('../commands/quorum.ts')).add(id, options))
  connected(
    quorum
      .command('remove-voter')
      .description('remove a voter; the node may remain an observer')
      .argument('<id>', "the controller's node.id", wholeNumber(0)),
  )
    .option('--directory-id <id>', "metadata directory id (default: the current voter's)", directoryId)
    .action(async (id: number, options: RemoveVoterOptions) =>
      (await import('../commands/quorum.ts')).remove(id, options),
    )
  quorum
    .command('rescue')
    .description("rebuild the quorum from a stopped node's metadata after a majority of voters is permanently lost")
    .option('-c, --config <file>', "the node's server.properties, or the local-cluster.properties of start --nodes")
    .option('-o, --override <key=value>', 'a setting, as for start; repeatable', collect)
    .option('--survivor <id>', 'another voter whose data is intact; repeatable', collectNumbers)
    .option(
      '--ignore-address <host:port>',
      "a lost node's address at which another program listens; repeatable",
      collect,
    )
    .option('--rejoin <epoch>', 'join a quorum that was rescued on another node', wholeNumber(1))
    .option(
      '--pause-retention <hours>',
      'how long retention and compaction pause afterwards (default: 24)',
      durationIn('hours', 0, 4),
    )
    .option('--execute', 'apply the change; without this option, only preview it')
    .option('--json', 'print JSON instead of text')
    .action(async (options: RescueOptions) => (await import('../commands/quorum-rescue.ts')).rescue(options))
  quorum
    .command('form-anew')
    .description("set a stopped node's logs aside, so that it can form a new cluster after all metadata is lost")
    .option('-c, --config <file>', "the node's server.properties, or the local-cluster.properties of start --nodes")
    .option('-o, --override <key=value>', 'a setting, as for start; repeatable', collect)
    .option('--execute', 'apply the change; without this option, only preview it')
    .option('--json', 'print JSON instead of text')
    .action(async (options: FormAnewOptions) => (await import('../commands/quorum-form-anew.ts')).run(options))
}
