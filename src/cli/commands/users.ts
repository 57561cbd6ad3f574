import { deleteCredential, listUsers, type ScramName, type ScramUser, setPassword } from '../../client/index.ts'
import { prepareClientFiles } from '../client-files.ts'
import { type ClusterCommandOptions, withCluster } from '../connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { confirmed, note, show, table } from '../output.ts'
import { readPassword } from '../password-input.ts'
import { randomPassword } from '../private-files.ts'
import { noteSchedulesOfUsers } from '../schedule-grants.ts'
import { printable } from '../table.ts'

export async function list(options: ClusterCommandOptions): Promise<void> {
  const users = await withCluster(options, (cluster) => listUsers(cluster))
  const columns = [
    { title: 'USER', value: ({ name }: ScramUser) => name },
    {
      title: 'MECHANISMS',
      value: ({ credentials }: ScramUser) => credentials.map((each) => each.mechanism).join(', '),
    },
  ]
  await show(options, users, () => (users.length === 0 ? 'No users\n' : table(columns, users)))
}

export interface AddOptions extends ClusterCommandOptions {
  readonly password?: string
  readonly mechanism?: ScramName
  readonly iterations: number
  readonly clientSettings?: string
}

export async function add(name: string, options: AddOptions): Promise<void> {
  // The form of `rookery start --user` would store the password as part of a name.
  if (name.includes('=') && options.password === undefined) {
    throw new UsageError('Expected only a user name; pass the password with --password or on standard input')
  }
  const { clientSettings: folder } = options
  const password =
    options.password ?? (folder === undefined ? await readPassword(`Password of ${printable(name)}`) : randomPassword())
  if (password === '') throw new UsageError('The password is empty: pass it with --password or on standard input')
  const { iterations } = options
  const mechanisms: ScramName[] = options.mechanism ? [options.mechanism] : ['SCRAM-SHA-256', 'SCRAM-SHA-512']
  await withCluster(options, async (cluster, target) => {
    const [before] = await listUsers(cluster, [name])
    if (folder !== undefined && before !== undefined && options.password === undefined) {
      throw new UsageError(
        `User ${name} exists, and a random password would lock its clients out. Choose another name, or give its present password with --password`,
      )
    }
    const writeSettings =
      folder === undefined
        ? undefined
        : await prepareClientFiles(folder, cluster, target, { username: name, password, mechanism: options.mechanism })
    for (const mechanism of mechanisms) await setPassword(cluster, { name, mechanism, password, iterations })
    const files = await writeSettings?.()
    const done = before === undefined ? `User ${name} added` : `Password of ${name} changed`
    await show(
      options,
      { name, mechanisms, isNew: before === undefined, files },
      () =>
        `${printable(done)}\n${files ? `Its settings${options.password === undefined ? ', with a random password' : ''}: ${files.join(', ')}\n` : ''}`,
    )
    const kept = before?.credentials.find(({ mechanism }) => !mechanisms.includes(mechanism))
    if (kept !== undefined) note(`Warning: the earlier password still works with ${kept.mechanism}`)
  })
}

export interface DeleteOptions extends ClusterCommandOptions {
  readonly ifExists?: boolean
  readonly yes?: boolean
}

export async function remove(names: readonly string[], options: DeleteOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const users = await listUsers(cluster, [...new Set(names)])
    const found = users.map(({ name }) => name)
    for (const name of options.ifExists ? [] : names.filter((each) => !found.includes(each))) {
      note(`rookery: There is no user ${name}. \`rookery users list\` shows all users`)
      process.exitCode = exitCodes.fault
    }
    await noteSchedulesOfUsers(cluster, found)
    if (users.length > 0 && !options.yes && !(await confirmed(printable(`Delete ${found.join(', ')}?`)))) return
    for (const { name, credentials } of users) {
      for (const { mechanism } of credentials) await deleteCredential(cluster, name, mechanism)
    }
    await show(options, users, () => found.map((name) => `User ${printable(name)} deleted\n`).join(''))
  })
}
