/** Executes the steps of a plan in their order, and stops at the first that fails. */
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf, unreachable } from '../../base/index.ts'
import type { DoctorFinding } from '../doctor/finding.ts'
import { programOf } from './host-script.ts'
import { DeployError, HostError, type Hosts } from './hosts.ts'
import type { Admin, ClusterView, NodeChange, Step, WantedMachine } from './model.ts'
import { healthAddressOf, settingsOf } from './node-settings.ts'
import { notDrainedText, stepLines } from './plan.ts'
import { fileVariables, viewCluster } from './probe.ts'

export interface Run {
  readonly hosts: Hosts
  /** The hosts on which the admin's commands may run. */
  readonly members: readonly string[]
  readonly admin: Admin
  /** The longest wait for one node. */
  readonly waitSeconds: number
}

const retryMs = 1000
/** The limit for a command that all nodes are ready for. */
const commandMs = 60_000

/** Throws `DeployError`. */
export async function runSteps(steps: readonly Step[], run: Run): Promise<void> {
  for (let index = 0; index < steps.length; ) {
    // These steps stop no node, so all hosts do them at once.
    const { kind } = steps[index]!
    const rest = steps.slice(index)
    const count =
      kind === 'certificates' || kind === 'stage' ? [...rest, undefined].findIndex((each) => each?.kind !== kind) : 1
    run.hosts.checkLocks()
    await all(rest.slice(0, count).map((step) => runStep(step, run)))
    index += count
  }
}

async function runStep(step: Step, run: Run): Promise<unknown> {
  const { hosts } = run
  for (const line of stepLines(step)) if (!line.startsWith(' ')) hosts.say(line)
  switch (step.kind) {
    case 'certificates':
      return await hosts.call(step.machine.host, ['install_certificates'], fileVariables(step.machine))
    case 'stage':
      await hosts.call(step.machine.host, ['stage'], { release: step.release.name })
      return hosts.programs.set(step.machine.host, programOf(step.release))
    case 'start':
      return await all(step.changes.map((change) => changeNode(['change_node', 'start', goalOf(change)], change, run)))
    case 'mend':
      return await changeNode(['change_node', 'mend', goalOf(step.change)], step.change, run)
    case 'restart':
      return await changeNode(['change_node', 'restart', 'ready'], step.change, run)
    case 'write':
      return await changeNode(['update_files'], step.change, run)
    case 'await':
      return await all(
        step.machines.map(({ host, settings }) => {
          const { host: health_host, port: health_port } = healthAddressOf(settingsOf(settings))
          return hosts.call(host, ['await_node', step.state], { health_host, health_port, wait: run.waitSeconds })
        }),
      )
    case 'vote':
      return await giveVote(step.machine.nodeId, step.endpoint, run)
    case 'remove':
      return await removeNode(step, run)
    case 'verify':
      await all(step.machines.map((machine) => checkLogin(machine, run)))
      return await onAnyMember(run, (host) => checkService(host, run))
    default:
      return unreachable(step)
  }
}

function goalOf({ mustJoin }: NodeChange): string {
  return mustJoin ? 'ready' : 'started'
}

function changeNode(call: readonly string[], change: NodeChange, { hosts, admin, waitSeconds }: Run): Promise<unknown> {
  const { machine, unit, directories, formerSettings } = change
  const [former, next] = [healthAddressOf(settingsOf(formerSettings)), healthAddressOf(settingsOf(machine.settings))]
  return hosts.call(machine.host, call, {
    ...fileVariables(machine),
    ...admin,
    node_id: machine.nodeId,
    unit,
    directories: directories.join('\n'),
    wait: waitSeconds,
    former_host: former.host,
    former_port: former.port,
    new_host: next.host,
    new_port: next.port,
  })
}

/** The vote may be there already: after a rescue it returns by itself, and a lost response may hide a success. */
function giveVote(nodeId: number, endpoint: string, run: Run): Promise<void> {
  return onAnyMember(run, async (host) => {
    if ((await viewOn(host, run)).voterIds.includes(nodeId)) return
    const command = ['as_admin', 'quorum', 'add-voter', `${nodeId}`, '--replace', '--endpoint', endpoint]
    await run.hosts.call(host, command, run.admin)
  })
}

async function removeNode({ machine, stops }: Extract<Step, { kind: 'remove' }>, run: Run): Promise<void> {
  const { nodeId } = machine
  // A topic may have been created since the plan was made.
  const broker = (await onAnyMember(run, (host) => viewOn(host, run))).brokers.find(({ id }) => id === nodeId)
  if (broker === undefined) return
  if (broker.replicas > 0) throw new DeployError(`${machine.host}: ${notDrainedText(nodeId, broker.replicas)}`)
  if (stops) await run.hosts.call(machine.host, ['retire'])
  const command = ['as_admin', 'brokers', 'remove', `${nodeId}`, '--execute', '--wait', '20']
  await onAnyMember(run, (host) => run.hosts.call(host, command, run.admin))
}

async function viewOn(host: string, { hosts, admin }: Run): Promise<ClusterView> {
  const view = await viewCluster(hosts, [host], admin)
  if (view !== undefined && view.controllerId !== null) return view
  await hosts.call(host, ['as_admin', 'cluster', '--timeout', '5'], admin) // for its message
  throw new HostError(host, 'The cluster has no controller')
}

async function checkLogin({ host, nodeId }: WantedMachine, run: Run): Promise<void> {
  const others = run.members.filter((each) => each !== host)
  await onAnyMember({ ...run, members: others.length === 0 ? [host] : others }, (from) =>
    run.hosts.call(from, ['ask_node', `${nodeId}`], run.admin),
  ).catch((error: unknown) => {
    throw error instanceof HostError
      ? new DeployError(`${host}: The node runs, but does not serve the admin. On ${error.message}`)
      : error
  })
}

/** The doctor's other failures are shown, but may be older than this deploy, and don't fail it. */
async function checkService(host: string, { hosts, admin }: Run): Promise<void> {
  const result = await hosts.call(host, ['check_service'], admin)
  if (result('findings') === '') await hosts.call(host, ['as_admin', 'cluster'], admin) // for its message
  const findings: readonly DoctorFinding[] = JSON.parse(result('findings') || '[]')
  const failures = findings.filter(({ status }) => status === 'fail').map(({ message }) => message)
  if (!findings.some(({ check, status }) => check === 'write' && status === 'ok'))
    throw new HostError(host, ['The nodes run, but a record could not be written and read:', ...failures].join('\n'))
  for (const failure of failures) hosts.say(`${host}: warning of the doctor: ${failure}`)
}

/** Tries the hosts in turn. Behind a NAT, a host may not reach its own node by name. */
async function onAnyMember<T>({ members, waitSeconds }: Run, work: (host: string) => Promise<T>): Promise<T> {
  const endMs = performance.now() + Math.min(commandMs, waitSeconds * 1000)
  for (let attempt = 0; ; attempt++) {
    try {
      return await work(members[attempt % members.length]!)
    } catch (error) {
      if (!(error instanceof HostError) || (performance.now() > endMs && attempt + 1 >= members.length)) throw error
      await sleep(retryMs)
    }
  }
}

/** Waits for all work, so that nothing is left running, and reports every failure. */
async function all(work: readonly Promise<unknown>[]): Promise<void> {
  const faults = (await Promise.allSettled(work)).flatMap((each) => (each.status === 'rejected' ? [each.reason] : []))
  const bug = faults.find((fault) => !(fault instanceof DeployError))
  if (faults.length > 0) throw bug ?? new DeployError(faults.map(messageOf).join('\n'))
}
