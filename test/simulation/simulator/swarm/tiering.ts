import { isTieredTopic, tieringGenerationOf } from '../../../../src/foundation/config/index.ts'
import type { ObjectStore, Platform } from '../../../../src/foundation/platform/index.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { Bucket, sliceOf } from '../../storage/tiered/bucket.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import { untilWhole } from '../cluster/assembly.ts'
import type { ClusterNemesis, OwnFault } from '../cluster/nemesis.ts'
import { deleteRecords } from '../cluster/records-deleter.ts'
import type { Workload } from '../cluster/workloads.ts'
import { type ClusterWorld, nodeIdOf } from '../cluster/world.ts'
import { configure } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { sleep } from '../node/world.ts'
import type { Prng } from '../platform/prng.ts'
import { passing } from './faults.ts'

const topic = 'orders'
const eventsPerLook = 128
const keepsAllBytes = 1_000_000

/** Tiering was switched off, and the log still starts below its segments. */
const hasEndedGeneration = ({ watch }: ClusterWorld, { tiering, localStartOffset, logStartOffset }: PartitionLog) =>
  localStartOffset > logStartOffset &&
  tiering.generation! < tieringGenerationOf(watch.newest!.configs.of('topic', topic))

/** The store of a tiered topic, its faults, and the check that a segment leaves a disk only for the store. */
export class Tiering {
  readonly #bucket = new Bucket()
  /** The nodes whose URL leads to another store, as to an empty mount point. */
  readonly #strays = new Map<string, Bucket>()
  #isSwitching = false

  readonly faults: Readonly<Record<string, OwnFault>> = {
    'store-faulty': passing(() => {
      this.#bucket.isProblemy = true
      return () => {
        this.#bucket.isProblemy = false
      }
    }),
    'store-away': passing((nemesis) => this.#bucket.goDown(nemesis.pick(['fails', 'hangs'] as const))),
    'store-wrong': passing((_nemesis, { host }) => {
      this.#strays.set(host.name, new Bucket())
      return () => this.#strays.clear()
    }),
    'store-forgetful': (nemesis) => this.#forget(nemesis),
    'tiering-switch': (nemesis) => this.#switchOffAndOn(nemesis),
  }

  topicConfigs(random: Prng): Record<string, string> {
    return {
      'remote.storage.enable': 'true',
      'local.retention.bytes': random.pick([1, 3000, keepsAllBytes, keepsAllBytes]).toString(),
    }
  }

  storeOf(node: string, platform: Platform): ObjectStore {
    const now = () => (this.#strays.get(node) ?? this.#bucket).storeOf(nodeIdOf(node), platform)
    return new Proxy(now(), { get: (_store, name) => Reflect.get(now(), name) })
  }

  workload(world: ClusterWorld): Workload {
    let events = 0
    world.simulation.checkAfterEachEvent(() => {
      if (this.#isSwitching || ++events % eventsPerLook === 0) this.#look(world)
    })
    const verify = async () => {
      while (world.watch.candidatesOf(topic).some(({ log }) => hasEndedGeneration(world, log)))
        await sleep(world.timers, 100)
      return { objects: this.#bucket.objects.size }
    }
    return { create: async () => ({ clients: [] }), verify }
  }

  #look(world: ClusterWorld): void {
    const { watch } = world
    const settings = watch.newest?.configs.of('topic', topic)
    for (const { node, log, isLeader, isCurrent } of watch.candidatesOf(topic)) {
      const isEnding = this.#isSwitching || hasEndedGeneration(world, log)
      // A switch-off gives up the records that the leader has only in the store, and those beyond the local retention.
      if (
        (this.#isSwitching && isLeader) ||
        (isEnding && Number(settings!.get('local.retention.bytes')) < keepsAllBytes)
      )
        watch.starts.release(log.topicId, log.partition, log.localStartOffset)
      if (isEnding || !isCurrent || !isTieredTopic(settings!)) continue
      let offset = Math.max(log.logStartOffset, watch.starts.firstKept(log))
      if (offset >= log.localStartOffset) continue
      for (const { firstOffset, endOffset } of this.#bucket.slicesOf(log.partition, tieringGenerationOf(settings!))) {
        if (firstOffset <= offset) offset = Math.max(offset, endOffset)
      }
      if (offset >= log.localStartOffset) continue
      const message = `Offset ${offset} of ${topic}-${log.partition} is neither on ${node} nor in the store`
      throw new PropertyViolation('a segment goes only for the store', message)
    }
  }

  /** A lifecycle rule removes the oldest slice. Readers must not skip it, until an operator deletes its records. */
  async #forget(nemesis: ClusterNemesis): Promise<void> {
    const { world } = nemesis
    await nemesis.underLoad(300, 1000)
    const generation = tieringGenerationOf(world.watch.newest!.configs.of('topic', topic))
    const key = [...this.#bucket.objects.keys()].sort().find((each) => sliceOf(each)?.generation === generation)
    if (key === undefined) return
    const { partition, endOffset } = sliceOf(key)!
    const [subject] = nemesis.clients.topics
    nemesis.tell(`the store loses ${key}`)
    world.watch.starts.release(subject!.topicId, partition, endOffset)
    this.#bucket.objects.delete(key)
    await nemesis.underLoad(100, 1500)
    const admin = new Client(world, 'store-admin')
    while ((await deleteRecords(admin, subject!, partition, endOffset)) === undefined) await admin.sleep(100)
  }

  async #switchOffAndOn(nemesis: ClusterNemesis): Promise<void> {
    const { world } = nemesis
    const admin = new Client(world, 'store-admin')
    await nemesis.underLoad(300, 1000)
    this.#isSwitching = true
    await configure(admin, 'topic', topic, { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await nemesis.underLoad(600, 1000)
    await untilWhole(world)
    this.#isSwitching = false
    await configure(admin, 'topic', topic, { 'remote.storage.enable': 'true' })
  }
}
