import { apis } from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { controlPort, dataPort, hostOf } from '../../support/faults/namespace-network.ts'
import type { Machines } from './machines.ts'

interface Scene {
  readonly machines: Machines
  readonly victim: number
  /** The controller, or a peer if the victim is the controller. */
  readonly peer: number
  readonly third: number
  /** Resolves when the client has written, read and committed several times more, in every partition. */
  progress(): Promise<void>
}

export interface Fault {
  /** Default: the victim leads a partition of each topic, and coordinates the group and the transactions. */
  readonly victim?: 'is also the controller' | 'only follows'
  /** The cluster may be in sync when `begin` has ended, and stay so. */
  readonly mayStayInSync?: true
  begin(scene: Scene): Promise<unknown>
}

type Begin = Fault['begin']

const from = (id: number) => `ip saddr ${hostOf(id)}`
const both = ({ peer, third }: Scene, act: (other: number) => Promise<void>) => Promise.all([act(peer), act(third)])
const block = ({ machines }: Scene, caller: number, callee: number, ports: readonly number[]) =>
  machines.network.drop(callee, `${from(caller)} tcp dport { ${ports.join(', ')} }`)

/** The machine sends nothing more, not even a reset. */
const die: Begin = async ({ machines, victim }) => {
  await machines.network.isolate(victim)
  await machines.signal(victim, 'SIGKILL')
}
const pause: Begin = ({ machines, victim }) => machines.signal(victim, 'SIGSTOP')
const isolate: Begin = (scene) => both(scene, (other) => scene.machines.network.cut(scene.victim, other))
const stall: Begin = ({ machines, victim }) => machines.slowDownSyncs(victim, 1_000_000)

/** Except on a dead machine, clients reach every node. */
export const faults = {
  'no fault': { mayStayInSync: true, begin: async () => {} },
  'a killed process': { begin: ({ machines, victim }) => machines.signal(victim, 'SIGKILL') },
  'a rolling restart': {
    mayStayInSync: true,
    async begin({ machines, victim, peer, third }) {
      for (const id of [victim, peer, third]) {
        await machines.signal(id, 'SIGTERM')
        await machines.start(id)
        await machines.untilInSync()
      }
    },
  },
  'a killed node that gets its partitions back': {
    mayStayInSync: true,
    async begin({ machines, victim, peer, progress }) {
      await machines.signal(victim, 'SIGKILL')
      await progress()
      await machines.start(victim)
      await machines.untilInSync()
      const preferred = { electionType: 0, topicPartitions: null, timeoutMs: 20_000 }
      await machines.ask(peer, (client) => client.request(apis.ElectLeaders, 2, preferred))
    },
  },
  'a dead machine': { begin: die },
  "the controller's dead machine": { victim: 'is also the controller', begin: die },
  "a follower's dead machine": { victim: 'only follows', begin: die },
  'a dead machine whose address another one takes': {
    async begin(scene) {
      const { machines, victim, third, progress } = scene
      await die(scene)
      await progress()
      await machines.network.moveAddress(victim, victim, third)
      await progress()
      await machines.network.moveAddress(victim, third, victim)
    },
  },
  'a paused node': { begin: pause },
  'a paused controller': { victim: 'is also the controller', begin: pause },
  'a node that is paused again and again': {
    mayStayInSync: true,
    async begin({ machines, victim, peer, progress }) {
      for (let round = 0; round < 3; round++) {
        await machines.signal(victim, 'SIGSTOP')
        await progress()
        await machines.signal(victim, 'SIGCONT')
        await until(async () => (await machines.view(peer)).isInSync, 'the node is back')
      }
    },
  },
  'an isolated node': { begin: isolate },
  'an isolated controller': { victim: 'is also the controller', begin: isolate },
  'a node that hears no other': {
    begin: (scene) => both(scene, (other) => scene.machines.network.drop(scene.victim, from(other))),
  },
  'a node that no other hears': {
    begin: (scene) => both(scene, (other) => scene.machines.network.drop(other, from(scene.victim))),
  },
  'a cut link to the controller': { begin: ({ machines, victim, peer }) => machines.network.cut(victim, peer) },
  'a cut link between two brokers': { begin: ({ machines, victim, third }) => machines.network.cut(victim, third) },
  'a firewall that lets no node in': {
    begin: (scene) => both(scene, (other) => block(scene, other, scene.victim, [dataPort, controlPort])),
  },
  'a firewall that lets a node reach no other': {
    begin: (scene) => both(scene, (other) => block(scene, scene.victim, other, [dataPort, controlPort])),
  },
  'a firewall that lets a node reach only the quorum': {
    begin: (scene) => both(scene, (other) => block(scene, scene.victim, other, [dataPort])),
  },
  'a stalled disk': { begin: stall },
  "a follower's stalled disk": { victim: 'only follows', begin: stall },
  "the controller's stalled disk": { victim: 'is also the controller', begin: stall },
  "a follower's slow disk": {
    victim: 'only follows',
    begin: ({ machines, victim }) => machines.slowDownSyncs(victim, 2000),
  },
  'a link that loses a fifth of its packets': {
    mayStayInSync: true,
    async begin({ machines: { network }, victim, peer, third }) {
      const aFifth = 'numgen random mod 100 < 20'
      await network.drop(victim, `iif eth0 ${aFifth}`)
      for (const other of [peer, third, 'hub'] as const) await network.drop(other, `${from(victim)} ${aFifth}`)
    },
  },
} satisfies Readonly<Record<string, Fault>>

export type FaultName = keyof typeof faults
