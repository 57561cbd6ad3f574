/** Declares `init`. */
import { type Command, Option } from 'commander'
import type { InitOptions } from '../commands/init.ts'
import { collectList, duration, wholeNumber } from '../options.ts'

const changes = ['add', 'replace', 'remove', 'renew', 'newPassword', 'applyPassword', 'newCa']

function exclusive(option: Option): Option {
  return option.conflicts(changes.filter((name) => name !== option.attributeName()))
}

export function addInit(program: Command): void {
  const port = (flags: string, description: string, initial: number) =>
    new Option(flags, description).argParser(wholeNumber(1, 5)).default(initial).conflicts(changes)
  program
    .command('init')
    .description('write the settings, certificates and passwords of a secured cluster')
    .argument('[hosts...]', 'the names or IP addresses at which clients and nodes reach the machines')
    .option('--dir <folder>', "the cluster's folder", 'rookery-cluster')
    .addOption(port('--port <port>', 'the port for clients; controllers take the next one', 9092))
    .addOption(port('--http-port <port>', 'the port for health, metrics and the console', 9644))
    .addOption(
      new Option('--valid-for <duration>', "the life of the machines' certificates")
        .argParser(duration)
        .default(730 * 86_400_000, '730d'),
    )
    .addOption(new Option('--add', 'add the hosts to the cluster, as brokers').conflicts(['replace', 'renew']))
    .addOption(
      new Option(
        '--replace <host>',
        "give this machine's node to a new machine, with the same name or the given one",
      ).conflicts('renew'),
    )
    .addOption(
      new Option('--remove <host>', 'take this drained broker out of the cluster').conflicts([
        'add',
        'replace',
        'renew',
      ]),
    )
    .option('--renew', 'issue new certificates for the hosts, or for all machines')
    .option('--new-keys', 'with --renew, also replace the keys of the certificates')
    .addOption(
      exclusive(
        new Option(
          '--new-password <name>',
          'replace the password of admin, node, console, metrics or all; repeatable',
        ).argParser(collectList),
      ),
    )
    .addOption(
      exclusive(
        new Option(
          '--apply-password <name>',
          'write that password of operator/cluster.json into the other files; repeatable',
        ).argParser(collectList),
      ),
    )
    .addOption(
      exclusive(
        new Option('--new-ca <stage>', 'replace the CA, with a deploy after each stage').choices([
          'trust',
          'use',
          'finish',
        ]),
      ),
    )
    .option('--json', 'print JSON instead of the next steps')
    .action(async (hosts: string[], options: InitOptions) => (await import('../commands/init.ts')).init(hosts, options))
}
