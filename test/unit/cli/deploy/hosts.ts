import { expect } from 'vitest'
import type { ClusterView, HostState, NodeChange, Plan, ReachedHost, Wanted } from '../../../../src/cli/deploy/model.ts'
import { mergedSettings } from '../../../../src/cli/deploy/node-settings.ts'
import { planDeploy } from '../../../../src/cli/deploy/plan.ts'
import { nodeProperties } from '../../../../src/cli/init/machine-files.ts'
import { certificates, issuedAtMs } from './certificates.ts'

export const clusterId = 'AAAAAAAAAAAAAAAAAAAAAQ'
const passwords = { admin: 'secret-a', node: 'secret-n', console: 'secret-c', metrics: 'secret-m' }
export const machines = ['a', 'b', 'c'].map((host, index) => ({ host, nodeId: index + 1, isVoter: true }))
export const folder = { format: 1, clusterId, port: 9092, httpPort: 9644, passwords, machines } as const
export const release = { format: 1, name: '1.0.0-abc', version: '1.0.0', architecture: 'x64' } as const
export const data = '/var/lib/rookery/data'
export const noFiles = { settings: '', unit: '', authorities: '', certificate: '' }

export function wantedWith(shared = '', changes: Partial<Wanted> = {}): Wanted {
  const wantedMachines = machines.map((machine) => ({
    ...machine,
    ...mergedSettings(nodeProperties(folder, machine), shared),
    scriptSettings: [nodeProperties(folder, machine)],
    users: '',
    authorities: certificates.authority,
    keyAndCertificate: certificates.node,
  }))
  const nowMs = issuedAtMs + 2 * 86_400_000
  return {
    clusterId,
    machines: wantedMachines,
    removed: [],
    skipped: [],
    releases: [release],
    dropsEdits: false,
    nowMs,
    ...changes,
  }
}

export function bare(host: string): ReachedHost {
  return {
    ...{
      host,
      architecture: 'x64',
      systemdVersion: 252,
      clockOffsetMs: 0,
      staged: [],
      command: { path: '', version: '' },
    },
    ...{ installed: noFiles, deployed: noFiles, dropIns: '', isEnabled: false, isUnfinished: false, node: 'down' },
    ...{
      homeEntries: [],
      unknownPeers: [],
      unfinishedFiles: [],
      unmounted: [],
      listeningPorts: [22],
      check: { ok: true, output: '' },
    },
    directories: [{ path: data, owner: undefined, isForeign: false, realPath: data, hasPartitions: false }],
  }
}

export function changesOf(plan: Plan): NodeChange[] {
  if (plan.refusals !== undefined) throw new Error(plan.refusals.join('\n'))
  return plan.steps.flatMap((step) => ('change' in step ? step.change : 'changes' in step ? step.changes : []))
}

export const bareHosts = ['a', 'b', 'c'].map(bare)

/** The hosts after a first deploy. */
export const running = changesOf(planDeploy(wantedWith(), bareHosts, undefined)).map(
  ({ machine, unit }): ReachedHost => {
    const files = { settings: machine.settings, unit, authorities: machine.authorities, certificate: certificates.node }
    return {
      ...bare(machine.host),
      ...{ installed: files, deployed: files, staged: [release], isEnabled: true, node: 'ready' },
      command: { path: `/opt/rookery/versions/${release.name}/bin/rookery`, version: '' },
      listeningPorts: [22, 9092, 9093, 9644],
      directories: [
        {
          path: data,
          owner: { clusterId, nodeId: machine.nodeId },
          isForeign: false,
          realPath: data,
          hasPartitions: true,
        },
      ],
    }
  },
)
export const b = running[1]!
export const withB = (changes: Partial<ReachedHost>) => running.with(1, { ...b, ...changes })
export const installedOnB = (files: Partial<ReachedHost['installed']>) =>
  withB({ installed: { ...b.installed, ...files } })
export const healthy: ClusterView = {
  controllerId: 1,
  brokers: [1, 2, 3].map((id) => ({ id, address: `${machines[id - 1]!.host}:9092`, replicas: 9 })),
  voterIds: [1, 2, 3],
  dynamicSettings: new Map([['min.insync.replicas', '2']]),
}
export const withoutB = { ...healthy, brokers: healthy.brokers.with(1, { id: 2, address: null, replicas: 9 }) }
export const setting = wantedWith('num.partitions=3')

/** The steps in short, without the last two of every plan. Or the refusals. */
export function outline(wanted: Wanted, hosts: readonly HostState[], cluster: ClusterView | null = healthy): string {
  const plan = planDeploy(wanted, hosts, cluster ?? undefined)
  if (plan.refusals !== undefined) return `refused: ${plan.refusals.join('\n')}`
  expect(plan.steps.slice(-2)).toMatchObject([{ kind: 'await', state: 'in-sync' }, { kind: 'verify' }])
  const hostsOf = (step: (typeof plan.steps)[number]) =>
    'machine' in step
      ? [step.machine]
      : 'machines' in step
        ? step.machines
        : changesOf({ steps: [step], warnings: [] }).map((each) => each.machine)
  return plan.steps
    .slice(0, -2)
    .map(
      (step) =>
        `${step.kind} ${hostsOf(step)
          .map(({ host }) => host)
          .join('')}`,
    )
    .join(', ')
}

export function withMachineB(changes: Partial<Wanted['machines'][number]>, wanted = wantedWith()): Wanted {
  return { ...wanted, machines: wanted.machines.with(1, { ...wanted.machines[1]!, ...changes }) }
}
