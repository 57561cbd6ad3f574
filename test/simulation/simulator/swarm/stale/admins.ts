import type { MetadataImage } from '../../../../../src/control-plane/metadata/index.ts'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { ledger } from '../../../../jepsen/transactions/index.ts'
import type { Workload } from '../../cluster/workloads.ts'
import { nodeNames } from '../../cluster/world.ts'
import type { Client } from '../../node/client.ts'
import { type Stage, setOnce } from './stage.ts'

export const adminSettings = [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS',
]

/** Something that an admin adds and removes. Both resolve with true if the cluster has confirmed the new state. */
interface Entity {
  add(admin: Client, name: string): Promise<boolean>
  remove(admin: Client, name: string): Promise<boolean>
  exists(image: MetadataImage, name: string): boolean
}

const groupKey = 'share.isolation.level'

const entities: Readonly<Record<string, Entity>> = {
  ACL: {
    async add(admin, name) {
      const mayRead = { resourceType: 2, resourceName: 'orders', host: '*', operation: 3, permissionType: 3 }
      const response = await admin.request(apis.CreateAcls, 3, {
        creations: [{ ...mayRead, principal: `User:${name}` }],
      })
      return response?.results[0]?.errorCode === ErrorCode.NONE
    },
    async remove(admin, name) {
      const anyResource = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1 }
      const filter = {
        ...anyResource,
        principalFilter: `User:${name}`,
        hostFilter: null,
        operation: 1,
        permissionType: 1,
      }
      return (
        (await admin.request(apis.DeleteAcls, 3, { filters: [filter] }))?.filterResults[0]?.errorCode === ErrorCode.NONE
      )
    },
    exists: ({ security }, name) => [...security.acls.ofPrincipal(`User:${name}`)].length > 0,
  },
  user: {
    async add(admin, name) {
      const user = {
        name,
        mechanism: 1,
        iterations: 4096,
        salt: Buffer.from(name),
        saltedPassword: Buffer.alloc(32, name),
      }
      const response = await admin.request(apis.AlterUserScramCredentials, 0, { deletions: [], upsertions: [user] })
      return response?.results[0]?.errorCode === ErrorCode.NONE
    },
    async remove(admin, name) {
      const request = { deletions: [{ name, mechanism: 1 }], upsertions: [] }
      const errorCode = (await admin.request(apis.AlterUserScramCredentials, 0, request))?.results[0]?.errorCode
      return errorCode === ErrorCode.NONE || errorCode === ErrorCode.RESOURCE_NOT_FOUND
    },
    exists: ({ security }, name) => [...security.credentials.values()].some((each) => each.name === name),
  },
  setting: {
    add: (admin, name) => setOnce(admin, 'group', name, groupKey, 'read_committed'),
    remove: (admin, name) => setOnce(admin, 'group', name, groupKey, null),
    exists: ({ configs }, name) => configs.of('group', name).has(groupKey),
  },
}

/**
 * Admins make opposite changes in quick succession, each through any node. A change without a confirmation may take
 * effect at any later time, so it ends the judgement of its subject. That is why most subjects are new ones.
 */
export function adminWorkload(stage: Stage, mayLowerMinIsr: boolean): Workload {
  const { world, random } = stage
  /** The last change of each subject whose changes were all confirmed. */
  const promises = new Map<string, { readonly change: string; holds(image: MetadataImage): boolean }>()
  const doubtful = new Set<string>()
  /** These keep their connections. A node that wakes up reads their requests before it learns what has happened. */
  const consoles = nodeNames.map((node) => stage.admin(() => node))
  let confirmedChanges = 0

  function note(
    subject: string,
    isConfirmed: boolean,
    verb: string,
    holds: (image: MetadataImage) => boolean,
  ): boolean {
    if (isConfirmed) confirmedChanges++
    else doubtful.add(subject)
    promises.set(subject, { change: `${subject} was ${verb} at ${Math.round(world.simulation.nowMs)} ms`, holds })
    return isConfirmed
  }

  async function addAndRemove(admin: Client, name: string): Promise<void> {
    const [kind, { add, remove, exists }] = random.pick(Object.entries(entities))
    for (const adds of [true, false, true, false].slice(0, random.pick([2, 2, 2, 3, 4]))) {
      const isConfirmed = await (adds ? add(admin, name) : remove(random.pick(consoles), name))
      if (
        !note(
          `The ${kind} of ${name}`,
          isConfirmed,
          adds ? 'added' : 'removed',
          (image) => exists(image, name) === adds,
        )
      )
        return
    }
  }

  /** These topics are under load, with transactions, retention and DeleteRecords. */
  async function changeBusyTopic(admin: Client): Promise<void> {
    const topic = random.pick([...world.scenario.topics.map(({ name }) => name), ledger.topic])
    if (world.watch.newest?.topics.byName(topic) === undefined) return
    const [key, ...values] = random.pick([
      ['min.insync.replicas', mayLowerMinIsr ? '1' : '2', '2'],
      ['max.message.bytes', '16000', '16384'],
    ] as const)
    for (const value of values) {
      const isConfirmed = await setOnce(admin, 'topic', topic, key, value)
      note(
        `${key} of ${topic}`,
        isConfirmed,
        `set to ${value}`,
        ({ configs }) => configs.of('topic', topic).get(key) === value,
      )
      if (random.chance(0.5)) await stage.rest(1000)
    }
  }

  async function run(): Promise<void> {
    await Promise.all(consoles.map((each) => each.connection()))
    await Promise.all([
      stage.repeat(400, 12, (number) => stage.command((admin) => addAndRemove(admin, `guest${number}`))),
      stage.repeat(1000, 1, () => stage.command(changeBusyTopic)),
    ])
  }

  return {
    create: async () => ({ clients: [{ name: stage.name, run }] }),
    async verify() {
      for (const [subject, { change, holds }] of promises) {
        if (!doubtful.has(subject) && !holds(world.watch.newest!))
          stage.fail('a confirmed change holds', `${change}, but the metadata says otherwise`)
      }
      return { confirmedChanges }
    },
  }
}
