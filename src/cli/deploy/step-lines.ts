import { unreachable } from '../../foundation/base/index.ts'
import type { NodeChange, Step } from './model.ts'

/** The step for the operator. Empty for a step that changes nothing. */
export function stepLines(step: Step): string[] {
  const about = (action: string, { machine, reasons }: NodeChange) => [
    `${machine.host}: ${action}`,
    ...reasons.map((reason) => `    ${reason}`),
  ]
  switch (step.kind) {
    case 'certificates':
      return [`${step.machine.host}: install its certificates`]
    case 'trust':
      return step.machines.map(({ host }) => `${host}: update the CAs that it trusts`)
    case 'stage':
      return [`${step.machine.host}: add version ${step.release.name}`]
    case 'start':
      return step.changes.flatMap((change) => about('start the node', change))
    case 'restart-unready':
      return about('restart the node, which is not ready', step.change)
    case 'restart':
      return about('restart the node when the cluster can spare it', step.change)
    case 'write':
      return about('update its files, without a restart', step.change)
    case 'vote':
      return [`${step.machine.host}: give node ${step.machine.nodeId} its vote`]
    case 'remove': {
      const { host, nodeId } = step.machine
      return [
        `${host}: ${step.stops ? `stop node ${nodeId}, and remove it` : `remove node ${nodeId}`} from the cluster`,
      ]
    }
    case 'password': {
      const { name } = step.login
      return [
        step.isPresent
          ? `cluster: keep the present password of ${name} valid while nodes use it`
          : `cluster: set the password of ${name}`,
      ]
    }
    case 'delete-user':
      return [`cluster: delete the user ${step.name}`]
    case 'users':
      return step.machines.map(({ host }) => `${host}: update the passwords in users.txt`)
    case 'await':
    case 'verify':
      return []
    default:
      return unreachable(step)
  }
}
