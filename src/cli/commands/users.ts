import { deleteUser, listUsers, type ScramName, type ScramUser, setPassword } from '../../client/engine/index.ts'
import { noteSchedulesOfUsers } from '../acls/schedule-grants.ts'
import { canLogIn } from '../connection/can-log-in.ts'
import { prepareClientFiles } from '../connection/client-files.ts'
import type { Target } from '../connection/client-settings.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes, UsageError } from '../exit.ts'
import { randomPassword } from '../local-files/private-files.ts'
import { canAsk, confirmed, note, show, table } from '../terminal/output.ts'
import { hasRedirectedInput, readPassword, readPipedPassword } from '../terminal/password-input.ts'
import { printable } from '../terminal/table.ts'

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
  const { clientSettings: directory, iterations } = options
  const prompt = `Password of ${printable(name)}`
  const given = options.password ?? (directory === undefined ? await readPassword(prompt) : undefined)
  if (given === '') throw new UsageError('The password is empty: pass it with --password or on standard input')
  const mechanisms: ScramName[] = options.mechanism ? [options.mechanism] : ['SCRAM-SHA-256', 'SCRAM-SHA-512']
  await withCluster(options, async (cluster, target) => {
    await cluster.tryConfirmView([])
    const [before] = await listUsers(cluster, [name])
    const password = given ?? (before === undefined ? newRandomPassword() : await readPresentPassword(name))
    const writeSettings =
      directory === undefined
        ? undefined
        : await prepareClientFiles(directory, cluster, target, {
            username: name,
            password,
            mechanism: options.mechanism,
          })
    // With --client-settings, the operator of an existing user usually wants the files, and no other password.
    const isChecked = directory !== undefined && before !== undefined
    const isPresent = isChecked && (await isPasswordOf(before, password, target, options))
    if (isChecked && !isPresent && !(await mayReplacePassword(name, options))) return
    for (const mechanism of mechanisms) await setPassword(cluster, { name, mechanism, password, iterations })
    const files = await writeSettings?.()
    const done = before === undefined ? `User ${name} added` : `Password of ${name} ${isPresent ? 'stays' : 'changed'}`
    const isRandom = given === undefined && before === undefined
    await show(
      options,
      { name, mechanisms, isNew: before === undefined, files },
      () =>
        `${printable(done)}\n${files ? `Its settings${isRandom ? ', with a random password' : ''}: ${files.join(', ')}\n` : ''}`,
    )
    const kept = before?.credentials.find(({ mechanism }) => !mechanisms.includes(mechanism))
    if (kept !== undefined && !isPresent) note(`Warning: the earlier password still works with ${kept.mechanism}`)
  })
}

/** The standard input stays unread, because it may be the rest of a shell loop's list or of a script. */
function newRandomPassword(): string {
  if (hasRedirectedInput())
    note(
      'Note: a new user gets a random password, and standard input is not read. To choose the password, use --password',
    )
  return randomPassword()
}

async function readPresentPassword(name: string): Promise<string> {
  const password = await (canAsk() ? readPassword(`Present password of ${printable(name)}`) : readPipedPassword())
  if (password) return password
  throw new UsageError(
    `User ${name} exists, and a random password would lock its clients out. Choose another name, or give its present password on standard input`,
  )
}

/** Only a login can tell, since a broker never shows a credential. */
async function isPasswordOf(user: ScramUser, password: string, target: Target, options: AddOptions): Promise<boolean> {
  for (const { mechanism } of user.credentials) {
    const login = { mechanism: mechanism as ScramName, username: user.name, password }
    if (await canLogIn(target, login, options.timeout * 1000)) return true
  }
  return false
}

async function mayReplacePassword(name: string, options: AddOptions): Promise<boolean> {
  const problem = `${printable(name)} cannot log in with this password now`
  if (options.password !== undefined) {
    note(
      `Warning: ${problem}, so --password replaces the present one. Its clients are locked out until they get the settings in ${options.clientSettings}`,
    )
    return true
  }
  if (canAsk()) return await confirmed(`${problem}. Replace the present one, and lock out the clients that use it?`)
  throw new UsageError(`${problem}: nothing was changed. To replace the present password, use --password`)
}

export interface DeleteOptions extends ClusterCommandOptions {
  readonly ifExists?: boolean
  readonly yes?: boolean
}

export async function remove(names: readonly string[], options: DeleteOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    await cluster.tryConfirmView([])
    const users = await listUsers(cluster, [...new Set(names)])
    const found = users.map(({ name }) => name)
    for (const name of options.ifExists ? [] : names.filter((each) => !found.includes(each))) {
      note(`rookery: There is no user ${name}. \`rookery users list\` shows all users`)
      process.exitCode = exitCodes.error
    }
    await noteSchedulesOfUsers(cluster, found)
    if (users.length > 0 && !options.yes && !(await confirmed(printable(`Delete ${found.join(', ')}?`)))) return
    for (const user of users) await deleteUser(cluster, user)
    await show(options, users, () => found.map((name) => `User ${printable(name)} deleted\n`).join(''))
  })
}
