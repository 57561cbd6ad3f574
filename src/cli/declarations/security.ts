import { type Command, Option } from 'commander'
import type { AclOptions } from '../commands/acls.ts'
import type { QuotaOptions } from '../commands/quotas.ts'
import type * as userCommands from '../commands/users.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import { choice, collect, collectList, connected, percentage, size, skipsQuestion, wholeNumber } from '../options.ts'

/** Declares `users`, `acls` and `quotas`. */
export function addSecurityCommands(program: Command): void {
  addUsers(program.command('users').description('list, add and delete users who log in with a password'))
  addAcls(program.command('acls').description('list, add and delete permissions'))
  addQuotas(program.command('quotas').description('list, set and delete limits on the traffic of clients'))
}

function addUsers(users: Command): void {
  const load = () => import('../commands/users.ts')
  connected(users.command('list', { isDefault: true }).description('list users and their SCRAM mechanisms')).action(
    async (options: ClusterCommandOptions) => (await load()).list(options),
  )
  connected(users.command('add').description('add a user, or change a password').argument('<name>'))
    .option('--password <text>', 'the password, visible to other processes (default: prompt, or read standard input)')
    .addOption(choice('--mechanism <name>', 'the SCRAM mechanism (default: both)', ['SCRAM-SHA-256', 'SCRAM-SHA-512']))
    .option(
      '--client-settings <folder>',
      'write settings for Java, librdkafka and Node there, by default with a random password',
    )
    .option('--iterations <count>', 'rounds of password hashing, up to 16384', wholeNumber(4096, 5), 4096)
    .action(async (name: string, options: userCommands.AddOptions) => (await load()).add(name, options))
  connected(users.command('delete').alias('remove').description('delete users; their ACLs stay').argument('<names...>'))
    .option('--if-exists', 'succeed if the user does not exist')
    .option('-y, --yes', skipsQuestion)
    .action(async (names: string[], options: userCommands.DeleteOptions) => (await load()).remove(names, options))
}

function addAcls(acls: Command): void {
  const load = () => import('../commands/acls.ts')
  const names = "a name, a prefix such as 'orders-*', or '*'; repeatable"
  const withFields = (command: Command) =>
    connected(command)
      .option('-u, --user <name>', "a user, a certificate's subject, or '*'; repeatable", collect)
      .option('-t, --topic <topic>', names, collectList)
      .option('-g, --group <group>', names, collect)
      .option('--transactional-id <id>', names, collect)
      .option('--cluster', 'the cluster itself')
      .option(
        '--allow <operations>',
        'comma-separated operations: read, write, create, delete, alter, describe, all and others',
        collect,
      )
      .option('--deny <operations>', 'operations to deny; takes precedence over --allow', collect)
      .option('--host <address>', "the client's IP address")
      .addOption(
        choice('--pattern <type>', 'use this pattern type, and treat * in names literally', ['literal', 'prefixed']),
      )
  withFields(
    acls.command('list', { isDefault: true }).description('list all ACLs, or those that apply to a user or resource'),
  ).action(async (options: AclOptions) => (await load()).list(options))
  withFields(acls.command('add').description('allow or deny operations to users')).action(async (options: AclOptions) =>
    (await load()).add(options),
  )
  withFields(acls.command('delete').alias('remove').description('delete the ACLs that match the given fields'))
    .option('-y, --yes', skipsQuestion)
    .action(async (options: AclOptions) => (await load()).remove(options))
}

function addQuotas(quotas: Command): void {
  const load = () => import('../commands/quotas.ts')
  const withEntity = (command: Command) =>
    connected(command)
      .option('-u, --user <name>', 'a user')
      .addOption(new Option('--default-user', 'the default quota for users').conflicts('user'))
      .option('--client-id <id>', 'a client id')
      .addOption(new Option('--default-client-id', 'the default quota for client ids').conflicts('clientId'))
  withEntity(quotas.command('list', { isDefault: true }).description('list the quotas of users and client ids')).action(
    async (options: QuotaOptions) => (await load()).list(options),
  )
  withEntity(quotas.command('set').description('set a limit on bytes or time, applied on each broker'))
    .option('--produce <size>', 'bytes produced per second, such as 10MiB', size)
    .option('--fetch <size>', 'bytes fetched per second', size)
    .option('--request-percentage <percent>', 'time for requests, in percent of one event loop', percentage)
    .action(async (options: QuotaOptions<number>) => (await load()).set(options))
  withEntity(quotas.command('delete').alias('remove').description('remove the quotas of a user or client id'))
    .option('--produce', 'only the produce quota')
    .option('--fetch', 'only the fetch quota')
    .option('--request-percentage', 'only the request quota')
    .action(async (options: QuotaOptions) => (await load()).remove(options))
}
