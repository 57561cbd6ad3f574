import { type BrokerId, isEveryAddress } from '../base/index.ts'
import { type ConfigProblem, shortened } from './config-error.ts'
import type { BrokerValues } from './keys/broker-keys.ts'
import type { Roles } from './listeners.ts'

export interface ServerAddress {
  readonly host: string
  /** 1 to 65535. */
  readonly port: number
}

/** A voter of the metadata quorum, as `controller.quorum.voters` names it. */
export interface QuorumVoter extends ServerAddress {
  readonly nodeId: number
}

const hostAndPort = /^(?:\[([0-9A-Fa-f:.%]{2,60})\]|([0-9A-Za-z._-]{1,255})):(\d{1,5})$/

/** Parses `id@host:port` texts. Invalid ones are reported to `problems`. */
export function parseQuorumVoters(texts: readonly string[], problems: ConfigProblem[]): readonly QuorumVoter[] {
  const key = 'controller.quorum.voters'
  const voters: QuorumVoter[] = []
  for (const text of texts) {
    const at = text.indexOf('@')
    const idText = text.slice(0, Math.max(at, 0))
    const server = parseServer(text.slice(at + 1))
    const nodeId = Number(idText)
    if (!/^\d{1,10}$/.test(idText) || nodeId > 2 ** 31 - 1 || server === undefined) {
      problems.push({ key, message: `${key}=${shortened(text)}: expected id@host:port, such as 1@localhost:9093` })
    } else if (voters.some((voter) => voter.nodeId === nodeId)) {
      problems.push({ key, message: `${key}=${shortened(text)}: the id ${nodeId} is used twice` })
    } else {
      voters.push({ nodeId, ...server })
    }
  }
  return Object.freeze(voters)
}

/** Parses `host:port` texts and drops duplicates. Invalid ones are reported to `problems`. */
export function parseBootstrapServers(texts: readonly string[], problems: ConfigProblem[]): readonly ServerAddress[] {
  const key = 'controller.quorum.bootstrap.servers'
  const servers: ServerAddress[] = []
  for (const text of new Set(texts)) {
    const server = parseServer(text)
    if (server !== undefined) servers.push(server)
    else problems.push({ key, message: `${key}=${shortened(text)}: expected host:port, such as localhost:9093` })
  }
  return Object.freeze(servers)
}

export function parseServer(text: string): ServerAddress | undefined {
  const match = hostAndPort.exec(text)
  const port = Number(match?.[3])
  return match !== null && port >= 1 && port <= 65_535 ? { host: match[1] ?? match[2]!, port } : undefined
}

interface QuorumSettings {
  readonly values: BrokerValues
  readonly nodeId: BrokerId
  readonly roles: Roles
  readonly voters: readonly QuorumVoter[]
  readonly controllerListenerCount: number
}

/** True for a combined broker and controller that is a quorum of one, without connections to other nodes. */
export function isAlone({ values, nodeId, roles, voters, controllerListenerCount }: QuorumSettings): boolean {
  if (values.coordination === 'zookeeper') return false
  if (!roles.broker || !roles.controller || values.controllerQuorumBootstrapServers.length > 0) return false
  const isOnlyVoter = voters.length === 1 && voters[0]?.nodeId === nodeId
  return voters.length === 0 || (isOnlyVoter && controllerListenerCount === 0)
}

/** Checks Kafka's rules for quorum settings. A combined broker and controller may name no other node; it then stays alone. */
export function checkQuorum(settings: QuorumSettings, problems: ConfigProblem[]): void {
  const { values, nodeId, roles, voters, controllerListenerCount } = settings
  if (values.coordination === 'zookeeper') return
  const report = (key: string, message: string) => problems.push({ key, message: `${key}${message}` })
  const isVoter = voters.some((voter) => voter.nodeId === nodeId)
  const rolesText = `process.roles=${values.processRoles.join(',')}`
  const names = shortened(voters.map((voter) => `${voter.nodeId}@${voter.host}:${voter.port}`).join(','))
  const namesNobody = voters.length === 0 && values.controllerQuorumBootstrapServers.length === 0
  if (namesNobody && !(roles.broker && roles.controller)) {
    const where = 'set it to the addresses of the controllers, or list the voters in controller.quorum.voters'
    report('controller.quorum.bootstrap.servers', ` is not set, and ${rolesText} needs a quorum; ${where}`)
  }
  if (voters.length > 0 && roles.controller && !isVoter) {
    report('controller.quorum.voters', `=${names} contradicts node.id=${nodeId}: this node must be one of the voters`)
  }
  if (isVoter && !roles.controller) {
    const allowed = 'use another node.id, or add controller to process.roles'
    report(
      'controller.quorum.voters',
      `=${names} lists node ${nodeId} as a voter, but a node with ${rolesText} cannot vote; ${allowed}`,
    )
  }
  if (isAlone(settings) || problems.length > 0) return
  if (values.controllerListenerNames.length === 0) {
    report(
      'controller.listener.names',
      ' is not set: a node in a cluster needs the name of the controller listener, such as CONTROLLER',
    )
  } else if (roles.controller && controllerListenerCount === 0) {
    report('controller.listener.names', ': expected the name of one of the listeners, such as CONTROLLER')
  }
}

interface PeerSettings {
  readonly nodeId: BrokerId
  readonly roles: Roles
  readonly quorumVoters: readonly QuorumVoter[]
  readonly quorumBootstrapServers: readonly ServerAddress[]
  readonly controllerListeners: readonly ServerAddress[]
}

/**
 * True for a broker whose settings name no controller but itself, as Kafka's sample files do. Other nodes may still
 * call it.
 */
export function namesOnlyItself(config: PeerSettings): boolean {
  const { roles, nodeId, quorumVoters, quorumBootstrapServers } = config
  if (!roles.broker || !roles.controller) return false
  if (quorumVoters.length > 0) return quorumVoters.every((voter) => voter.nodeId === nodeId)
  return quorumBootstrapServers.every((server) => isOwnListener(config, server))
}

/** True if the settings alone prove that the address is this node's controller listener. */
export function isOwnListener({ controllerListeners: [own] }: PeerSettings, { host, port }: ServerAddress): boolean {
  if (own?.port !== port) return false
  return own.host === host || (isEveryAddress(own.host) && (host === 'localhost' || host === '127.0.0.1'))
}
