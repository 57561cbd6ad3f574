/** Declares `profiles`. */
import type { Command } from 'commander'
import type * as profileCommands from '../commands/profiles.ts'
import { choice, collect, skipsQuestion } from '../options.ts'
import type { OutputOptions } from '../terminal/output.ts'

export function addProfiles(program: Command): void {
  const profiles = program.command('profiles').description('keep the addresses and logins of clusters under names')
  const load = () => import('../commands/profiles.ts')
  const add = (name: string, description: string) =>
    profiles
      .command(name, { isDefault: name === 'list' })
      .description(description)
      .option('--json', 'print JSON instead of text')
  add('list', 'list the profiles').action(async (options: OutputOptions) => (await load()).list(options))
  add('set', 'create a profile, or change some of its settings')
    .argument('<profile>')
    .option('-b, --bootstrap-server <servers>', 'host:port of one or more brokers, comma-separated')
    .option('--from <file>', "copy the settings of a file for Kafka's clients or kcat")
    .option('--tls', "connect with TLS, and trust the system's CAs")
    .option('--ca <file>', 'connect with TLS, and trust the CAs in this PEM file')
    .option('-u, --user <name>', 'log in as this user; prompts for the password, or reads it from standard input')
    .addOption(
      choice('--mechanism <name>', 'the login mechanism (default: SCRAM-SHA-256)', [
        'SCRAM-SHA-256',
        'SCRAM-SHA-512',
        'PLAIN',
      ]),
    )
    .option('-s, --set <key=value>', 'any client setting; repeatable', collect)
    .option('-d, --delete <key>', 'a setting to remove; repeatable', collect)
    .action(async (name: string, options: profileCommands.SetOptions) => (await load()).set(name, options))
  add('describe', "show a profile's settings, without secrets")
    .argument('[profile]', 'default: the current one')
    .action(async (name: string | undefined, options: OutputOptions) => (await load()).describe(name, options))
  add('use', 'make a profile the default for commands that name no cluster')
    .argument('[profile]')
    .option('--none', 'have no default')
    .action(async (name: string | undefined, options: profileCommands.UseOptions) => (await load()).use(name, options))
  add('delete', 'delete a profile')
    .argument('<profile>')
    .option('-y, --yes', skipsQuestion)
    .action(async (name: string, options: profileCommands.DeleteOptions) => (await load()).remove(name, options))
}
