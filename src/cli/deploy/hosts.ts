/** Calls the functions of host.sh and the agent, and holds this run's lock on each host. */
import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { PassThrough, type Readable } from 'node:stream'
import type { Message, Question, Task, TaskResult } from './agent/tasks.ts'
import { DeployError, type Results, reasonOf, resultsOf, scriptOf } from './host-calls.ts'
import { agentCode, definitionsOf, incomingOf, quoted, type Variables } from './host-script.ts'
import type { Admin } from './model.ts'
import type { Outcome, Remote } from './remote.ts'

/** A call has failed on its host. */
export class HostError extends DeployError {
  readonly reason: string
  /** ssh or sudo has failed, and not the command behind them. */
  readonly isLoginError: boolean

  constructor(host: string, reason: string, isLoginError = false) {
    super(`${host}: ${reason}`)
    this.reason = reason
    this.isLoginError = isLoginError
  }
}

/** A host releases the lock after a minute without one. */
const heartbeatMs = 5000

export class Hosts {
  readonly say: (text: string) => void
  readonly #remote: Remote
  readonly #token = randomUUID()
  readonly #releases: (() => Promise<unknown>)[] = []
  readonly #lost = new Set<string>()
  readonly #admin: Admin | undefined
  #agentCode: Promise<string> | undefined
  /** The `rookery` that runs the admin's commands on each host. Its Node runs the agent. */
  readonly programs = new Map<string, string>()

  constructor(remote: Remote, say: (text: string) => void, admin?: Admin) {
    this.#admin = admin
    this.#remote = remote
    this.say = say
  }

  get incoming(): string {
    return incomingOf(this.#token)
  }

  /** Throws `HostError` if the host cannot be reached, and `DeployError` if another run holds its lock. */
  lock(host: string): Promise<void> {
    const input = new PassThrough()
    input.write(scriptOf(this.#definitions(host, { owner: `process ${process.pid} on ${hostname()}` }), 'hold'))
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
          owner === '' ? errorOf(host, outcome) : new DeployError(`${host}: Another deploy is under way, by ${owner}`),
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
    await this.#remote.close?.()
  }

  /** Runs a function of the script, with its arguments. Throws `HostError`. */
  async call(host: string, words: readonly string[], variables: Variables = {}): Promise<Results> {
    const script = scriptOf(this.#definitions(host, variables), `${words.map(quoted).join(' ')} </dev/null`)
    const outcome = await this.#remote.run(host, asRoot('sh -s'), script, (line) => this.#onLine(host, line))
    if (outcome.exitCode !== 0) throw errorOf(host, outcome)
    return resultsOf(outcome)
  }

  /** Sends the agent and the admin's login. Throws `HostError`. */
  async equip(host: string): Promise<void> {
    this.#agentCode ??= agentCode()
    const { settings: admin = '', truststore = '', keystore = '' } = this.#admin ?? {}
    await this.call(host, ['equip'], { code: await this.#agentCode, admin, truststore, keystore })
  }

  /** Runs a task of the agent. `variables` are for the shell functions that it calls. Throws `HostError`. */
  async ask<T extends Task>(
    host: string,
    task: T,
    question: Question<T>,
    variables: Variables = {},
  ): Promise<TaskResult<T>> {
    const definitions = this.#definitions(host, variables)
    const message: Message = { task, question, definitions, formerPasswords: this.#admin?.formerPasswords }
    const result = await this.call(host, [task === 'change' ? 'agent_step' : 'agent'], {
      request: JSON.stringify(message),
    })
    return JSON.parse(result('answer')).value
  }

  /** Unpacks an archive into `incoming`. Throws `HostError`. */
  async unpack(host: string, archive: Readable): Promise<void> {
    const { incoming } = this
    const tar = `tar -xzf - -C ${incoming} --strip-components=1 --no-same-owner`
    const outcome = await this.#remote.run(host, asRoot(`sh -c "mkdir -p ${incoming} && ${tar}"`), archive)
    if (archive.errored)
      throw new HostError(host, `Cannot read the archive on this computer: ${archive.errored.message}`)
    if (outcome.exitCode !== 0) throw errorOf(host, outcome)
    await this.call(host, ['finish_unpacking'])
  }

  #definitions(host: string, variables: Variables): string {
    return definitionsOf(this.#token, { program: this.programs.get(host) ?? '', ...variables })
  }

  #onLine(host: string, line: string): void {
    if (line.startsWith('>')) this.say(`${host}: ${line.slice(1)}`)
  }
}

/** The login shell may be any, so the command has only quotes that all shells read alike. */
function asRoot(command: string): string {
  return `sh -c 'if [ "$(id -u)" = 0 ]; then exec ${command}; else exec sudo -n ${command}; fi'`
}

function errorOf(host: string, outcome: Outcome): HostError {
  const reason = reasonOf(outcome)
  return new HostError(host, reason, outcome.exitCode === 255 || /\bsudo\b/.test(reason))
}
