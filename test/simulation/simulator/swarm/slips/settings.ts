/** Restarts with wrong settings. */
import type { ClusterNemesis, OwnFault } from '../../cluster/nemesis.ts'
import { controllerPort, nodeIdOf } from '../../cluster/world.ts'
import { logDirectory } from '../../node/directory-watch.ts'
import { type Server, serverPort } from '../../node/server.ts'

interface SettingsSlip {
  readonly settings: (server: Server) => readonly string[]
  /** The node starts without its metadata log, or without any of its files. */
  readonly hides?: 'metadata' | 'everything'
  /** ZooKeeper mode has no such setting. */
  readonly needsQuorum?: true
}

const listenersOf = ({ settings }: Server) => settings.findLast((each) => each.startsWith('listeners='))!

const settingsSlips: Readonly<Record<string, SettingsSlip>> = {
  'a new metadata.log.dir': {
    settings: () => ['metadata.log.dir=/data/metadata'],
    hides: 'metadata',
    needsQuorum: true,
  },
  'a new first log directory': { settings: () => [`log.dirs=/data/first,${logDirectory}`], hides: 'metadata' },
  'a volume that is not mounted': { settings: () => ['log.dirs=/data/mount'], hides: 'everything', needsQuorum: true },
  'another node.id': {
    settings: ({ host }) => [
      `node.id=${nodeIdOf(host.name) + 10}`,
      'controller.quorum.voters=',
      `controller.quorum.bootstrap.servers=${host.name}:${controllerPort},n2:${controllerPort}`,
    ],
    needsQuorum: true,
  },
  'the broker role alone': {
    settings: ({ host }) => ['process.roles=broker', `listeners=PLAINTEXT://${host.name}:${serverPort}`],
    needsQuorum: true,
  },
  'itself as the only voter': {
    settings: ({ host }) => [
      'controller.quorum.bootstrap.servers=',
      `controller.quorum.voters=${nodeIdOf(host.name)}@${host.name}:${controllerPort}`,
    ],
    needsQuorum: true,
  },
  'an advertised port where nothing listens': {
    settings: (server) => [`advertised.${listenersOf(server).replace(`:${serverPort}`, ':9099')}`],
  },
}

export function pickSettingsSlip(nemesis: ClusterNemesis): [string, SettingsSlip] {
  const hasQuorum = !nemesis.victim.settings.includes('coordination=zookeeper')
  return nemesis.pick(Object.entries(settingsSlips).filter(([, { needsQuorum }]) => hasQuorum || !needsQuorum))
}

/** Ends the processes, in order or not. */
export async function bringDown(nemesis: ClusterNemesis, servers: readonly Server[]): Promise<void> {
  const how = nemesis.pick(['stop', 'stop', 'kill', 'power-loss'] as const)
  nemesis.tell(`${how} of ${servers.map(({ host }) => host.name)}`)
  for (const server of servers) {
    if (how === 'stop') await server.stop()
    server.end(how === 'power-loss')
  }
}

/** One node runs with wrong settings, under load, until the operator takes them back. The history's checkers judge it. */
export const slipOnOneNode: OwnFault = async (nemesis) => {
  const { victim, world } = nemesis
  const [name, { settings, hides }] = pickSettingsSlip(nemesis)
  const restart = async (slip: Server['slip']) => {
    await bringDown(nemesis, [victim])
    if (hides !== undefined) nemesis.onOtherDisk(victim)
    victim.slip = slip
    victim.start()
  }
  if (!(await nemesis.untilSpare(victim))) return
  nemesis.tell(`${victim.host.name} gets ${name}`)
  await restart({ settings: settings(victim), onRefusal: ({ message }) => nemesis.tell(`it ends: ${message}`) })
  await nemesis.underLoad(300, 3000)
  await restart(undefined)
  await victim.whenUp()
  while (!world.watch.isWhole) await nemesis.pass(50, 50)
}
