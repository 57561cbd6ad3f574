/** Declares `init`. */
import { type Command, Option } from 'commander'
import type { InitOptions } from '../commands/init.ts'
import { duration, wholeNumber } from '../options.ts'

export function addInit(program: Command): void {
  const port = (flags: string, description: string, initial: number) =>
    new Option(flags, description)
      .argParser(wholeNumber(1, 5))
      .default(initial)
      .conflicts(['add', 'replace', 'remove', 'renew'])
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
    .option('--json', 'print JSON instead of the next steps')
    .action(async (hosts: string[], options: InitOptions) => (await import('../commands/init.ts')).init(hosts, options))
}
