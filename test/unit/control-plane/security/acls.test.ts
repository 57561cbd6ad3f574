import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { Requester } from '../../../../src/control-plane/security/acls.ts'
import { Authorizer, DenialLog } from '../../../../src/control-plane/security/index.ts'
import { noSafeCommand } from '../../../../src/foundation/base/index.ts'
import { type LogFields, Metrics, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { aclOf } from '../../../support/security/acls.ts'
import { imageOf, uuid } from '../metadata/support.ts'

const imageWith = (acls: readonly string[]) =>
  imageOf(...acls.map((text, i) => ({ type: 'AccessControlEntry', id: uuid(i), ...aclOf(text) }) as const))
const clientOf = (name: string, remoteAddress = '10.0.0.1') => ({
  principal: { type: 'User', name },
  connection: { remoteAddress },
})
const authorizerOf = (allowsWithoutAcl = false) =>
  new Authorizer({ superUsers: new Set(['User:root']), allowsWithoutAcl, denials: { add: () => undefined } })

const operations = [
  'read',
  'write',
  'create',
  'delete',
  'alter',
  'describe',
  'describeConfigs',
  'alterConfigs',
] as const
const names = ['a', 'b', 'aa', 'ab', 'aab', 'aba', 'ba']
const askedNames = ['', '*', ...names].flatMap((name) => [name, `${name}c`])
const anyAcl = fc.tuple(
  fc.constantFrom('allow', 'allow', 'deny'),
  fc.constantFrom('app', 'app', 'other', '*'),
  fc.constantFrom('all', ...operations),
  fc.constantFrom('topic', 'group'),
  fc.constantFrom('*', '**', ...names, ...names.map((name) => `${name}*`)),
  fc.constantFrom('*', '*', '10.0.0.1', '10.0.0.2'),
)

/** The rules of the manual for user app at 10.0.0.1, applied to the whole list. */
function walk(
  acls: readonly (readonly string[])[],
  asked: string,
  type: string,
  name: string,
  otherwise: boolean,
): boolean {
  const covers = (pattern = '') => (pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : pattern === name)
  const ofResource = acls.filter((acl) => acl[3] === type && covers(acl[4]))
  if (ofResource.length === 0) return otherwise
  const own = ofResource.filter((acl) => acl[1] !== 'other' && acl[5] !== '10.0.0.2')
  const has = (permission: string, any: string[]) => own.some((acl) => acl[0] === permission && any.includes(acl[2]!))
  const implying = { describe: ['read', 'write', 'delete', 'alter'], describeConfigs: ['alterConfigs'] }[asked] ?? []
  return !has('deny', ['all', asked]) && has('allow', ['all', asked, ...implying])
}

test.each([0, 33])(
  'the index decides as a walk through all ACLs does, beside %i more of each principal',
  async (count) => {
    const more = ['app', '*'].flatMap((user) =>
      Array.from({ length: count }, (_, i) => `deny ${user} all user ${'a'.repeat(i + 1)}`),
    )
    const property = fc.property(fc.array(anyAcl, { maxLength: 30, size: 'max' }), fc.boolean(), (acls, otherwise) => {
      const permissions = authorizerOf(otherwise).permissionsOf(
        clientOf('app'),
        imageWith([...more, ...acls.map((acl) => acl.join(' '))]),
      )
      for (const operation of operations) {
        for (const type of ['topic', 'group'] as const) {
          const allowed = askedNames.filter((name) => walk(acls, operation, type, name, otherwise))
          expect(askedNames.filter((name) => permissions.authorize(operation, type, name))).toEqual(allowed)
          if (type === 'topic') expect(permissions.hasOnAnyTopic(operation)).toBe(allowed.length > 0)
        }
      }
    })
    await fc.assert(property, { numRuns: 250 })
  },
)

test.each([
  ['0:0:0:0:0:0:0:1', '::1', true],
  ['0:0:0:0:0:0:0:1', '1::', false],
  ['FE80::1', 'fe80::1%eth0', true],
  ['2001:db8::/32', '2001:db8:ffff::1', true],
  ['2001:db8::/32', '2001:db9::', false],
  ['10.0.0.0/23', '10.0.1.255', true],
  ['10.0.0.0/23', '10.0.2.0', false],
  ['0.0.0.0/0', '::1', false],
  ['::/0', '10.0.0.1', false],
  ['localhost', '127.0.0.1', false],
  ['::/0', 'no address', false],
])('host %s matches %s: %s', (host, address, expected) => {
  const permissions = authorizerOf().permissionsOf(
    clientOf('app', address),
    imageWith([`allow app read topic a ${host}`]),
  )
  expect(permissions.has('read', 'topic', 'a')).toBe(expected)
})

test('a connection follows changes of its principal and of the ACLs, and a request keeps its image', () => {
  const authorizer = authorizerOf()
  const client = clientOf('app')
  const before = authorizer.permissionsOf(client, imageWith(['allow app read topic a']))
  const image = imageWith(['deny * all topic *'])
  const after = authorizer.permissionsOf(client, image)
  client.principal = clientOf('root').principal
  const asRoot = authorizer.permissionsOf(client, image)
  expect([before, after, asRoot].map((each) => each.has('read', 'topic', 'a'))).toEqual([true, false, true])
})

test('the log names each refusal once a period, is bounded, and quotes names for a shell', () => {
  const lines: LogFields[] = []
  const time = new ManualTime()
  const log = new DenialLog({ ...silentLogger, warn: (fields) => void lines.push(fields) }, time, new Metrics())
  const deny = (name: string) =>
    log.add({ requester: new Requester('User:app', '::1'), operation: 'read', type: 'group', name, verdict: 'no-acl' })
  for (const name of ['g', 'g', "it's $HOME\n*"]) deny(name)
  expect(lines.map(({ advice }) => advice)).toEqual([
    'rookery acls add --user app --group g --allow read',
    noSafeCommand,
  ])
  expect(lines.map(({ omitted }) => omitted)).toEqual([undefined, 1])
  for (let i = 0; i < 1198; i++) deny(`g${i}`)
  time.advance(10_000)
  deny('g')
  expect(lines.slice(200)).toMatchObject([{ reason: 'group g: user app may not read', omitted: 1000 }])
})

test('a connection that has written to a topic gains no other permission by it', () => {
  const image = imageWith(['allow app write topic a', 'allow app read topic b', 'allow app write group c'])
  const permissions = authorizerOf().permissionsOf(clientOf('app'), image)
  const allowed = (operation: 'read' | 'write', type: 'topic' | 'group') =>
    ['a', 'b', 'c'].filter((name) => permissions.authorize(operation, type, name))
  for (const _ of ['first', 'again']) {
    expect([allowed('write', 'topic'), allowed('read', 'topic'), allowed('write', 'group')]).toEqual([
      ['a'],
      ['b'],
      ['c'],
    ])
  }
})

test("only a DENY forbids a write on a client's behalf, and never for a super user", () => {
  const image = imageWith(['deny * write topic a', 'allow app write topic b'])
  const denied = (user: string) =>
    ['a', 'b', 'c'].filter((topic) => authorizerOf().permissionsOf(clientOf(user), image).isDeniedWrite(topic))
  expect([denied('app'), denied('root')]).toEqual([['a'], []])
})

test('a super user may do what an ACL denies to everyone', () => {
  const root = authorizerOf().permissionsOf(clientOf('root'), imageWith(['deny * all topic *']))
  expect([root.authorize('read', 'topic', 'a'), root.hasOnAnyTopic('write')]).toEqual([true, true])
})

test('a refusal is reported with its verdict, but a mere question is not', () => {
  const add = vi.fn()
  const authorizer = new Authorizer({ superUsers: new Set(), allowsWithoutAcl: false, denials: { add } })
  const app = authorizer.permissionsOf(clientOf('app'), imageWith(['deny * write topic a', 'allow app read topic b']))
  for (const name of 'abc') for (const ask of ['has', 'authorize'] as const) app[ask]('write', 'topic', name)
  for (const name of 'abc') app.isDeniedWrite(name)
  expect(add.mock.calls.map(([{ verdict }]) => verdict)).toEqual(['denied', 'unmatched', 'no-acl', 'denied'])
})

test('a connection writes to its first 32 topics again without a search of the ACLs', () => {
  const [authorizer, client, image] = [authorizerOf(), clientOf('app'), imageWith(['allow app write topic *'])]
  const topics = Array.from({ length: 34 }, (_, i) => 't'.repeat(250 - i))
  const write = () => topics.map((topic) => authorizer.permissionsOf(client, image).authorize('write', 'topic', topic))
  write()
  const search = vi.spyOn(image.security.acls, 'visitApplying')
  expect(write()).not.toContain(false)
  // The first name is too long for a topic.
  expect(new Set(search.mock.calls.map((call) => call[2]))).toEqual(new Set([topics[0], topics[33]]))
})

test.each([
  ['read', 'topic', 'denied', 1, 'topic a: user app may not read, because an ACL denies it', 'acls list --topic a'],
  ['alter', 'cluster', 'denied', 1, 'cluster: user app may not alter, because', 'rookery acls list --cluster'],
  ['clusterAction', 'cluster', 'no-acl', 1, 'may not cluster-action', 'add its principal to super.users'],
  ['read', 'group', 'no-acl', 250, 'may not read', '--allow read'],
  ['read', 'group', 'no-acl', 251, 'may not read', noSafeCommand],
] as const)(
  'a refused %s of a %s (%s, a name of %i characters) is counted and explained',
  (operation, type, verdict, length, reason, advice) => {
    const [warn, metrics] = [vi.fn(), new Metrics()]
    const denial = { requester: new Requester('User:app', '::1'), operation, type, verdict, name: 'a'.repeat(length) }
    new DenialLog({ ...silentLogger, warn }, new ManualTime(), metrics).add(denial)
    expect(warn.mock.lastCall![0].reason).toContain(reason)
    expect(warn.mock.lastCall![0].advice.slice(-advice.length)).toBe(advice)
    expect(metrics.snapshot()).toEqual({ 'authorization-denied-total': 1 })
  },
)
