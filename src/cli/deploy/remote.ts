/** Runs shell commands on hosts. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { link } from 'node:fs/promises'
import { createServer } from 'node:net'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { createPrivateFiles, temporaryPrivateDirectory } from '../local-files/private-files.ts'

export interface Remote {
  /**
   * Never rejects. `command` must hold no secret, because other users can see it on both machines. `onLine` gets each line
   * of the standard output as it arrives.
   */
  run(host: string, command: string, stdin: string | Readable, onLine?: (line: string) => void): Promise<Outcome>
  /** Call it when all commands have ended. */
  close?(): Promise<void>
}

export interface Outcome {
  /** ssh exits with 255 if the connection fails. */
  readonly exitCode: number
  readonly stdout: string
  readonly stderr: string
}

export interface SshOptions {
  readonly sshUser?: string
  readonly sshConfig?: string
}

/** Several connections at once cannot share a prompt, so ssh must not ask. An unknown host key is then an error. */
const sshSettings = ['BatchMode=yes', 'ConnectTimeout=15', 'ServerAliveInterval=5', 'ServerAliveCountMax=6']

/** A socket's path has at most 104 bytes on macOS, of which ssh takes 17. A settings file would interpret other characters. */
const socketDirectory = /^\/[\w./-]{1,79}$/

/** A host's first command is its lock, which lasts for the whole run. The others share its connection, since firewalls count logins. */
export async function sshRemote({ sshUser, sshConfig }: SshOptions): Promise<Remote> {
  const options = [
    '-T',
    ...sshSettings.flatMap((setting) => ['-o', setting]),
    ...(sshUser === undefined ? [] : ['-l', sshUser]),
    ...(sshConfig === undefined ? [] : ['-F', sshConfig]),
  ]
  const directory = await temporaryPrivateDirectory('rookery-ssh-').catch(() => undefined)
  const sharing = new Map<string, Promise<string[]>>()

  /** ssh takes the first value of a setting. So it shows ours, which come last, only if the user has set none. */
  async function sharingOptions(host: string, name: string): Promise<string[]> {
    if (directory === undefined || !socketDirectory.test(directory.path)) return []
    await checkSocket(join(directory.path, `${name}.test`))
    const files =
      sshConfig === undefined ? [join(homedir(), '.ssh/config'), '/etc/ssh/ssh_config'] : [resolve(sshConfig)]
    const ours = ['controlmaster auto', `controlpath ${join(directory.path, name)}`]
    const text = [...files.map((file) => `Include "${file}"`), 'Host *', ...ours, ''].join('\n')
    await createPrivateFiles(directory.path, { [`${name}.conf`]: text })
    const { stdout } = await run('ssh', [...options, '-F', join(directory.path, `${name}.conf`), '-G', '--', host], '')
    const isFree = ours.every((line) => stdout.split('\n').includes(line))
    return isFree ? [...ours, 'controlpersist no'].flatMap((line) => ['-o', line]) : []
  }

  return {
    async run(host, command, stdin, onLine) {
      if (!sharing.has(host))
        sharing.set(
          host,
          sharingOptions(host, `${sharing.size}`).catch(() => []),
        )
      return await run('ssh', [...options, ...(await sharing.get(host)!), '--', host, command], stdin, onLine)
    },
    close: async () => await directory?.remove(),
  }
}

/** ssh listens on a socket and makes a hard link to it. It exits if the file system refuses either, so this throws first. */
async function checkSocket(path: string): Promise<void> {
  const server = createServer()
  await once(server.listen(path), 'listening')
  await link(path, `${path}.link`).finally(() => server.close())
}

/** Runs every command on this machine. */
export const localRemote: Remote = { run: (_host, command, stdin, onLine) => run('sh', ['-c', command], stdin, onLine) }

function run(
  program: string,
  args: readonly string[],
  stdin: string | Readable,
  onLine: (line: string) => void = () => undefined,
): Promise<Outcome> {
  const child = spawn(program, args)
  const output = { stdout: '', stderr: '' }
  let reported = 0
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output.stdout += text
    const end = output.stdout.lastIndexOf('\n') + 1
    for (const line of output.stdout.slice(reported, end).split('\n').slice(0, -1)) onLine(line)
    reported = end
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    output.stderr += text
  })
  child.stdin.on('error', () => undefined) // the exit code tells why it has stopped reading
  if (typeof stdin === 'string') child.stdin.end(stdin)
  else stdin.on('error', () => child.stdin.end()).pipe(child.stdin)
  return new Promise<Outcome>((resolve) => {
    child.on('error', ({ message }) =>
      resolve({ exitCode: 255, stdout: '', stderr: `Cannot run ${program}: ${message}` }),
    )
    child.on('close', (code) => resolve({ exitCode: code ?? 255, ...output }))
  }).finally(() => typeof stdin === 'string' || stdin.destroy())
}
