/** Calls the functions of `host-script.ts`, and holds this run's lock on each host. */
import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { PassThrough, type Readable } from 'node:stream'
import { RookeryError } from '../../base/index.ts'
import { hostScript, incomingOf } from './host-script.ts'
import type { Outcome, Remote } from './remote.ts'

export class DeployError extends RookeryError {
  override readonly code = 'DEPLOY_FAILED'
}

/** A call has failed on its host. */
export class HostError extends DeployError {
  readonly reason: string
  /** ssh or sudo has failed, and not the command behind them. */
  readonly isLoginFault: boolean

  constructor(host: string, reason: string, isLoginFault = false) {
    super(`${host}: ${reason}`)
    this.reason = reason
    this.isLoginFault = isLoginFault
  }
}

/** The results of a call, by name. A missing result is empty. */
export type Results = (name: string) => string

/** A host releases the lock after a minute without one. */
const heartbeatMs = 5000

export class Hosts {
  readonly say: (text: string) => void
  readonly #remote: Remote
  readonly #token = randomUUID()
  readonly #releases: (() => Promise<unknown>)[] = []
  readonly #lost = new Set<string>()
  /** The `rookery` that runs health checks and the admin's commands on each host. */
  readonly programs = new Map<string, string>()

  constructor(remote: Remote, say: (text: string) => void) {
    this.#remote = remote
    this.say = say
  }

  get incoming(): string {
    return incomingOf(this.#token)
  }

  /** Throws `HostError` if the host cannot be reached, and `DeployError` if another run holds its lock. */
  lock(host: string): Promise<void> {
    const input = new PassThrough()
    input.write(this.#script('hold', { owner: `process ${process.pid} on ${hostname()}` }))
    let heartbeats: NodeJS.Timeout | undefined
    return new Promise((resolve, reject) => {
      const ended = this.#remote.run(host, asRoot('sh -s'), input, (line) => {
        this.#onLine(host, line)
        if (!line.startsWith('@locked')) return
        heartbeats = setInterval(() => input.write('\n'), heartbeatMs)
        resolve()
      })
      this.#releases.push(() => {
        clearInterval(heartbeats)
        input.end()
        return ended
      })
      void ended.then((outcome) => {
        clearInterval(heartbeats)
        if (heartbeats !== undefined) this.#lost.add(host)
        const owner = resultsOf(outcome)('busy').trim()
        reject(
          owner === '' ? faultOf(host, outcome) : new DeployError(`${host}: Another deploy is under way, by ${owner}`),
        )
      })
    })
  }

  /** Throws `DeployError` if a lock has ended with its connection. */
  checkLocks(): void {
    const [host] = this.#lost
    if (host !== undefined) throw new DeployError(`${host}: The connection was lost. Run the command again`)
  }

  async release(): Promise<void> {
    await Promise.all(this.#releases.splice(0).map((release) => release()))
  }

  /** Runs a function of the script, with its arguments. Throws `HostError`. */
  async call(host: string, words: readonly string[], variables: Variables = {}): Promise<Results> {
    const all = { program: this.programs.get(host) ?? '', ...variables }
    const script = this.#script(`${words.map(quoted).join(' ')} </dev/null`, all)
    const outcome = await this.#remote.run(host, asRoot('sh -s'), script, (line) => this.#onLine(host, line))
    if (outcome.exitCode !== 0) throw faultOf(host, outcome)
    return resultsOf(outcome)
  }

  /** Unpacks an archive into `incoming`. Throws `HostError`. */
  async unpack(host: string, archive: Readable): Promise<void> {
    const { incoming } = this
    const tar = `tar -xzf - -C ${incoming} --strip-components=1 --no-same-owner`
    const outcome = await this.#remote.run(host, asRoot(`sh -c "mkdir -p ${incoming} && ${tar}"`), archive)
    if (archive.errored)
      throw new HostError(host, `Cannot read the archive on this computer: ${archive.errored.message}`)
    if (outcome.exitCode !== 0) throw faultOf(host, outcome)
    await this.call(host, ['finish_unpacking'])
  }

  /** The braces keep a shell from running a script that was cut off. */
  #script(call: string, variables: Variables): string {
    const all = Object.entries({ token: this.#token, incoming: this.incoming, ...variables })
    return `{${hostScript}\n${all.map(([name, value]) => `${name}=${quoted(`${value}`)}\n`).join('')}${call}\nexit\n}\n`
  }

  #onLine(host: string, line: string): void {
    if (line.startsWith('>')) this.say(`${host}: ${line.slice(1)}`)
  }
}

export type Variables = Readonly<Record<string, string | number>>

/** The login shell may be any, so the command has only quotes that all shells read alike. */
function asRoot(command: string): string {
  return `sh -c 'if [ "$(id -u)" = 0 ]; then exec ${command}; else exec sudo -n ${command}; fi'`
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`
}

function resultsOf({ stdout }: Outcome): Results {
  const texts = new Map(Array.from(stdout.matchAll(/^@(\S+) (\S*)$/gm), ([, name, base64]) => [name, base64]))
  return (name) => Buffer.from(texts.get(name) ?? '', 'base64').toString()
}

function faultOf(host: string, { exitCode, stderr }: Outcome): HostError {
  const reason = stderr.replaceAll('\r', '').trim() || `The command ended with ${exitCode}`
  return new HostError(host, reason, exitCode === 255 || /\bsudo\b/.test(reason))
}
