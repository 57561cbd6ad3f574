import type { X509Certificate } from 'node:crypto'
import {
  type Cluster,
  describeConfigs,
  expectNoError,
  isPermissionError,
  type SecurityError,
} from '../../client/engine/index.ts'
import { counted, dashed, isLoopback } from '../../foundation/base/index.ts'
import { authorityOf } from '../../foundation/platform/index.ts'
import { type Acl, aclCodes, aclOperations, apis, ErrorCode, grantCommand } from '../../foundation/protocol/index.ts'
import type { Target } from '../connection/client-settings.ts'
import { durationText } from '../terminal/output.ts'
import { reachableBroker } from './cluster-checks.ts'
import { type DoctorFinding, fail, ok, warn } from './finding.ts'

const expiryWarningMs = 30 * 86_400_000

/** One finding for each step of a connection after its address, up to the step that failed. */
export function securityFindings(
  address: string,
  { security }: Target,
  error: SecurityError | undefined,
): readonly DoctorFinding[] {
  const findings: DoctorFinding[] = []
  const { tls, login } = security ?? {}
  if (tls !== undefined && (error === undefined || error.step === 'login')) {
    const trusted = `The certificate of ${address} is trusted`
    findings.push(
      tls().checksHostNames
        ? ok('certificate', `${trusted} and names this host`)
        : warn(
            'certificate',
            `${trusted}, but its names are not checked`,
            'Remove ssl.endpoint.identification.algorithm',
          ),
    )
  }
  if (error !== undefined) return [...findings, fail(error.step, error.reason, error.advice)]
  if (login === undefined) return findings
  const who = 'username' in login ? `user ${login.username}` : 'the token'
  return [...findings, ok('login', `${address} accepts ${who} with ${login.mechanism}`)]
}

/** Warns of the brokers' certificates, and of their CA's, that end within 30 days. `certificates` is by broker id. */
export function expiryFindings(
  certificates: ReadonlyMap<number, X509Certificate>,
  { platform, security }: Target,
): DoctorFinding[] {
  const trusted = security?.tls?.().trusted ?? []
  const subjects = new Map<X509Certificate, string>()
  for (const [brokerId, certificate] of certificates) {
    subjects.set(certificate, `The certificate of broker ${brokerId}`)
    const [authority] = authorityOf([certificate], trusted)
    if (authority !== undefined) subjects.set(authority, "The brokers' CA certificate")
  }
  return [...subjects].flatMap(([{ validToDate }, subject]) => {
    const leftMs = validToDate.getTime() - platform.clock.now()
    if (leftMs > expiryWarningMs) return []
    const message = `${subject} expires in ${durationText(Math.max(0, leftMs))}, at ${validToDate.toISOString()}`
    return warn('certificate', message, 'Renew it: no client can connect after that time, and no node can start')
  })
}

/** One warning for all listeners of one broker that other machines can use without a login or a client certificate. */
export async function checkOpenListeners(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const id = await reachableBroker(cluster)
  if (id === undefined) return []
  const settings = new Map(
    (await describeConfigs(cluster, { kind: 'broker', name: `${id}` })).map(({ key, value }) => [key, value]),
  )
  const itemsOf = (key: string) => (settings.get(key) ?? '').split(',').flatMap((each) => each.trim() || [])
  const hasQuorum = ['voters', 'bootstrap.servers'].some((key) => itemsOf(`controller.quorum.${key}`).length > 0)
  const open = itemsOf('listeners').filter((text) => {
    const [, name = '', host = ''] = /^(.*):\/\/\[?(.*?)\]?:\d+$/.exec(text) ?? []
    if (isLoopback(host) || (!hasQuorum && itemsOf('controller.listener.names').includes(name))) return false
    const prefix = `${name.toUpperCase()}:`
    const mapped = itemsOf('listener.security.protocol.map').find((each) => each.toUpperCase().startsWith(prefix))
    const protocol = (mapped?.slice(prefix.length).trim() ?? name).toUpperCase()
    if (protocol !== 'SSL') return !protocol.startsWith('SASL_')
    return (
      (settings.get(`listener.name.${name.toLowerCase()}.ssl.client.auth`) ?? settings.get('ssl.client.auth')) !==
      'required'
    )
  })
  if (open.length === 0) return []
  const advice = 'Use a private network, or let `rookery init` set up a secured cluster'
  return [warn('login', `Other machines can connect to broker ${id} without a login: ${open.join(', ')}`, advice)]
}

/** A secured broker hides the names by default, and an alert about a series that is missing never fires. */
export async function checkMetricNames(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const id = await reachableBroker(cluster)
  if (id === undefined) return []
  const settings = await describeConfigs(cluster, { kind: 'broker', name: `${id}` })
  const textOf = (name: string) => settings.find(({ key }) => key === name)?.value
  if (textOf('http.hide.names') !== 'true' || textOf('http.port') === '-1') return []
  const message = `The metrics of broker ${id} name no topics or groups, so alerts about lag cannot fire`
  return [warn('login', message, 'Set http.metrics.password, give it to Prometheus, and leave http.hide.names unset')]
}

/** The operations on the cluster that the doctor needs and this user lacks. */
export async function missingOnCluster(cluster: Cluster): Promise<readonly Acl['operation'][]> {
  const connection = await cluster.any()
  if (!connection.serves(apis.DescribeCluster)) return []
  const response = await connection.call(apis.DescribeCluster, { includeClusterAuthorizedOperations: true })
  const granted = operationsIn(response.clusterAuthorizedOperations, 'cluster')
  return (['describe', 'describeConfigs'] as const).filter((operation) => !granted.includes(operation))
}

interface Wanted {
  readonly topic?: readonly string[]
  readonly group?: readonly string[]
}

/** Shows what the user may do with the cluster, and with the wanted topics and groups. */
export async function checkPermissions(
  cluster: Cluster,
  { security }: Target,
  missing: readonly Acl['operation'][],
  { topic = [], group = [] }: Wanted,
): Promise<readonly DoctorFinding[]> {
  const user = security?.login !== undefined && 'username' in security.login ? security.login.username : 'NAME'
  const grant = (type: Acl['resourceType'], name: string, operations: readonly Acl['operation'][]) =>
    `An administrator allows it with \`${grantCommand(user, type, name, operations)}\``
  const findings: DoctorFinding[] = []
  if (missing.length > 0 || security?.login || security?.tls) {
    const sees = `This user sees ${counted((await cluster.allTopics()).length, 'topic')}`
    findings.push(
      missing.length === 0
        ? ok('permission', `${sees} and may describe the cluster`)
        : warn(
            'permission',
            `${sees} and may not describe the cluster, so some checks are skipped`,
            grant('cluster', '', missing),
          ),
    )
  }
  const add = (
    type: 'topic' | 'group',
    name: string,
    granted: readonly Acl['operation'][],
    usual: readonly Acl['operation'][],
  ) => {
    const lacking = usual.filter((operation) => !granted.includes(operation))
    const may = `On ${type} ${name} this user may ${granted.map(dashed).join(', ') || 'do nothing'}`
    const finding = lacking.length === usual.length ? fail : warn
    const message = granted.length === 0 ? may : `${may}, but not ${lacking.join(' or ')}`
    findings.push(
      lacking.length === 0 ? ok('permission', may) : finding('permission', message, grant(type, name, lacking)),
    )
  }
  for (const name of topic) {
    const request = { topics: [{ name }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true }
    const response = (await (await cluster.any()).call(apis.Metadata, request)).topics[0]!
    if (response.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) add('topic', name, [], ['read', 'write'])
    else if (response.partitions.length === 0) findings.push(fail('topic', `There is no topic ${name}`, 'Create it'))
    else add('topic', name, operationsIn(response.topicAuthorizedOperations, 'topic'), ['read', 'write'])
  }
  for (const id of group) add('group', id, await groupOperations(cluster, id), ['read'])
  return findings
}

async function groupOperations(cluster: Cluster, groupId: string): Promise<readonly Acl['operation'][]> {
  try {
    return await cluster.retrying(async () => {
      const coordinator = await cluster.coordinatorOf(groupId)
      // From version 6 on, a group that does not exist yet is an error without operations.
      const request = { groups: [groupId], includeAuthorizedOperations: true }
      const response = (await coordinator.callVersion(apis.DescribeGroups, 5, request)).groups[0]!
      expectNoError(`Group ${groupId}`, response.errorCode)
      return operationsIn(response.authorizedOperations, 'group')
    })
  } catch (error) {
    if (isPermissionError(error)) return []
    throw error
  }
}

/** A negative set means that the broker does not tell. Nothing is then reported as missing. */
function operationsIn(bits: number, type: Acl['resourceType']): readonly Acl['operation'][] {
  return aclOperations[type].filter((operation) => bits < 0 || (bits & (1 << aclCodes.operation[operation])) !== 0)
}
