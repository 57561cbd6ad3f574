/**
 * Changes the login that the nodes use among themselves. A controller accepts only the logins in its own settings, and a user
 * has one password. So the nodes first accept a login, and use it a round of restarts later. To keep their user's name, they
 * do that twice, by way of an interim user. The rounds follow from the installed settings, so any run can finish them.
 */
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { escapeValue } from 'properties-file/escape'
import { jaasOptionsOf, nodeLoginKeys, scramEntry } from '../init/passwords.ts'
import type { Login, NodeChange, Step, Target } from './model.ts'
import { settingsOf } from './node-settings.ts'

const interimName = 'rookery-interim'

interface NodeLogins {
  readonly own: Login
  /** Includes `own`. */
  readonly accepted: readonly Login[]
}

/** Undefined unless the node has one login for both listeners, as `rookery init` writes it. */
export function loginsOf(text: string): NodeLogins | undefined {
  const settings = settingsOf(text)
  const [broker, controller] = nodeLoginKeys.map((key) => jaasOptionsOf(settings.get(key)))
  const [name, password] = ['username', 'password'].map(
    (key) => broker?.get(key) === controller?.get(key) && broker?.get(key),
  )
  if (!name || !password || `${name}${password}`.includes('${')) return undefined
  const others = [...controller!].flatMap(([key, password]) =>
    key.startsWith('user_') ? { name: key.slice(5), password } : [],
  )
  return { own: { name, password }, accepted: distinct([{ name, password }, ...others]) }
}

export interface LoginChange {
  /** The changes for the nodes that are not ready, with a login that the others accept. */
  readonly joining: readonly Target[]
  /** They end with the directory's settings on every node. */
  readonly steps: readonly Step[]
}

/** Undefined if the nodes keep their login, or the operator changes it step by step. */
export function planLoginChange(targets: readonly Target[]): LoginChange | undefined {
  const wanted = targets.flatMap(({ machine }) => loginsOf(machine.settings) ?? [])
  const goal = wanted[0]?.own
  if (goal === undefined || wanted.filter(({ own }) => isDeepStrictEqual(own, goal)).length < targets.length)
    return undefined
  const ready = targets.filter(({ host }) => host.node === 'ready')
  const installed = (ready.length > 0 ? ready : targets).flatMap(({ host }) => loginsOf(host.installed.settings) ?? [])
  if (installed.length < ready.length) return undefined
  const interim = installed.flatMap(({ accepted }) => accepted).find(({ name }) => name === interimName)
  const fits = (node: NodeLogins) => accepts(node, goal) && wanted.every((each) => accepts(each, node.own))
  if (interim === undefined && installed.every(fits)) return undefined
  // Only the user of the nodes gets a password here. Another name may be an application's.
  if (installed.some(({ own }) => own.name !== goal.name && own.name !== interimName)) return undefined

  const others = targets.filter((each) => !ready.includes(each))
  const deletion: Step = { kind: 'delete-user', name: interimName }
  if (ready.length === 0 || targets.length === 1) {
    const restarts = ready.map(({ change }): Step => ({ kind: 'restart', change }))
    return { joining: others, steps: [{ kind: 'password', login: goal }, ...(interim ? [deletion] : []), ...restarts] }
  }
  const rounds = new Rounds(targets, { own: installed[0]!.own, accepted: distinct(installed.map(({ own }) => own)) })
  const joining = others.map((target) => ({ ...target, change: rounds.changeOf(target), needsRestart: true }))
  const outdated = installed.find(({ own }) => own.name === goal.name && own.password !== goal.password)?.own
  if (outdated !== undefined) {
    // The operator may have changed it with `rookery users add`, and a restarted node could then not replicate.
    rounds.steps.push({ kind: 'password', login: outdated, isPresent: true })
    rounds.moveTo(interim ?? { name: interimName, password: createHash('sha256').update(goal.password).digest('hex') })
  }
  rounds.moveTo(goal)
  const last = targets.map(
    (target): Step => ({ kind: 'restart', change: rounds.changeOf(target, `no longer accept ${interimName}`, true) }),
  )
  return { joining, steps: [...rounds.steps, deletion, ...last] }
}

/** Collects restarts, and follows the logins that each node has after them. */
class Rounds {
  readonly steps: Step[] = []
  readonly #nodes: Map<Target, NodeLogins>
  readonly #changed = new Set<Target>()

  constructor(targets: readonly Target[], joining: NodeLogins) {
    this.#nodes = new Map(
      targets.map((each) => [each, each.host.node === 'ready' ? loginsOf(each.host.installed.settings)! : joining]),
    )
  }

  moveTo(login: Login): void {
    const accepted = distinct([...[...this.#nodes.values()].map(({ own }) => own), login])
    for (const [target, node] of this.#nodes)
      if (!accepts(node, login))
        this.#restart(target, { own: node.own, accepted }, `accept the new login of ${login.name}`)
    // By now the nodes' files name the user, so a later run would find it.
    this.steps.push({ kind: 'password', login })
    for (const [target, node] of this.#nodes)
      if (!isDeepStrictEqual(node.own, login))
        this.#restart(target, { own: login, accepted }, `log in as ${login.name}`)
  }

  /** A node's first change also brings all other changes of the directory. */
  changeOf(target: Target, reason?: string, isLast = false): NodeChange {
    const { change, machine } = target
    const isFirst = !this.#changed.has(target)
    this.#changed.add(target)
    return {
      ...change,
      machine: isLast ? machine : { ...machine, settings: withLogins(machine.settings, this.#nodes.get(target)!) },
      formerSettings: isFirst ? change.formerSettings : machine.settings,
      reasons: [...(isFirst ? change.reasons : []), ...(reason === undefined ? [] : [reason])],
    }
  }

  #restart(target: Target, logins: NodeLogins, reason: string): void {
    this.#nodes.set(target, logins)
    this.steps.push({ kind: 'restart', change: this.changeOf(target, reason) })
  }
}

function withLogins(text: string, { own, accepted }: NodeLogins): string {
  const login = { username: own.name, password: own.password }
  const others = accepted.flatMap(({ name, password }) => (name === own.name ? [] : [[`user_${name}`, password]]))
  const lines = Object.entries({
    [nodeLoginKeys[0]]: scramEntry(login),
    [nodeLoginKeys[1]]: scramEntry({ ...login, ...Object.fromEntries(others) }),
    'super.users': [settingsOf(text).get('super.users'), `User:${interimName}`].filter(Boolean).join(';'),
  }).map(([key, value]) => `${key}=${escapeValue(value)}\n`)
  return `${text}\n# rookery deploy is changing the nodes' password. Its last round removes these lines.\n${lines.join('')}`
}

function accepts({ accepted }: NodeLogins, login: Login): boolean {
  return accepted.some((each) => isDeepStrictEqual(each, login))
}

function distinct(logins: readonly Login[]): Login[] {
  return [...new Map(logins.map((login) => [login.name, login])).values()]
}
