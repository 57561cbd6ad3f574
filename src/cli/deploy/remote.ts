/** Runs shell commands on hosts. */
import { spawn } from 'node:child_process'
import type { Readable } from 'node:stream'

export interface Remote {
  /**
   * Never rejects. `command` must hold no secret, because other users can see it on both machines. `onLine` gets each line
   * of the standard output as it arrives.
   */
  run(host: string, command: string, stdin: string | Readable, onLine?: (line: string) => void): Promise<Outcome>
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

export function sshRemote({ sshUser, sshConfig }: SshOptions): Remote {
  const options = [
    '-T',
    ...sshSettings.flatMap((setting) => ['-o', setting]),
    ...(sshUser === undefined ? [] : ['-l', sshUser]),
    ...(sshConfig === undefined ? [] : ['-F', sshConfig]),
  ]
  return { run: (host, command, stdin, onLine) => run('ssh', [...options, '--', host, command], stdin, onLine) }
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
