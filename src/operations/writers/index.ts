/**
 * writers: who can put records into a topic, by the cluster's ACLs. A command asks before it trusts the records of one topic
 * to change another.
 */

import { isLegalTopicName, nameText, someOf } from '../../base/index.ts'
import { listAcls } from '../../client/admin/acls/index.ts'
import {
  type Cluster,
  describeConfigs,
  describeTopicSettings,
  type FailedJob,
  isPermissionFault,
  type LetterCheck,
  RequestRefusedError,
} from '../../client/index.ts'
import { scheduleTargetOf } from '../../config/index.ts'
import type { Acl } from '../../metadata/index.ts'
import { ErrorCode } from '../../protocol/index.ts'

const everyone = 'User:*'

/**
 * The principals who can write to `topic`, but not to `target`. Undefined if the cluster has no authorizer.
 * Empty for a user who may not list ACLs.
 */
export async function findOutsiders(cluster: Cluster, topic: string, target: string): Promise<string[] | undefined> {
  try {
    const [own, ofTarget] = [await aclsOn(cluster, topic), await aclsOn(cluster, target)]
    const { superUsers, allowsWithoutAcl } = await authorizerSettings(cluster)
    const schedules = await scheduleTargets(cluster)
    const writers: Writer[] =
      own.length === 0 && allowsWithoutAcl ? [{ principal: everyone, host: '*' }] : writersIn(own)
    for (const [name, to] of schedules) if (to === topic) writers.push(...writersIn(await aclsOn(cluster, name)))
    const beyond = schedules.has(target) ? await aclsOn(cluster, schedules.get(target)!) : []
    const denials = [...ofTarget, ...beyond].filter((acl) => coversWrite(acl) && acl.permission === 'deny')
    const isAllowed = (writer: Writer) =>
      (ofTarget.length === 0 && allowsWithoutAcl) || writersIn(ofTarget).some((acl) => includes(acl, writer))
    const isDenied = ({ principal }: Writer) =>
      denials.some((acl) => principal === everyone || [principal, everyone].includes(acl.principal))
    const outsiders = writers
      .filter((writer) => !isAllowed(writer) || isDenied(writer))
      .map(({ principal }) => principal)
    return [...new Set(outsiders)].filter((principal) => !superUsers.includes(principal))
  } catch (error) {
    if (error instanceof RequestRefusedError && error.errorCode === ErrorCode.SECURITY_DISABLED) return undefined
    if (isPermissionFault(error)) return []
    throw error
  }
}

/** The target of each schedule topic whose settings the user may read. */
export async function scheduleTargets(cluster: Cluster): Promise<ReadonlyMap<string, string>> {
  const names = (await cluster.allTopics()).map(({ name }) => name)
  const targets = new Map<string, string>()
  for (const { topic, own } of await describeTopicSettings(cluster, names, ['schedule.target'])) {
    const target = scheduleTargetOf(own)
    if (target !== undefined) targets.set(topic, target)
  }
  return targets
}

/** The ACLs among those of one topic that allow Write, and that no DENY cancels. */
export function writersIn(acls: readonly Acl[]): Acl[] {
  const { allow = [], deny = [] } = Object.groupBy(acls.filter(coversWrite), ({ permission }) => permission)
  return allow.filter((writer) => !deny.some((acl) => includes(acl, writer)))
}

type Writer = Pick<Acl, 'principal' | 'host'>

function includes(acl: Writer, { principal, host }: Writer): boolean {
  return [principal, everyone].includes(acl.principal) && [host, '*'].includes(acl.host)
}

function coversWrite({ operation }: Acl): boolean {
  return operation === 'write' || operation === 'all'
}

function aclsOn(cluster: Cluster, topic: string): Promise<readonly Acl[]> {
  return cluster.retrying(() =>
    listAcls(cluster, [{ resourceType: 'topic', resourceName: topic, patternType: 'match' }]),
  )
}

/** A user who may not read the settings gets their defaults. */
async function authorizerSettings(cluster: Cluster): Promise<{ superUsers: string[]; allowsWithoutAcl: boolean }> {
  const read = async () =>
    describeConfigs(cluster, { kind: 'broker', name: `${(await cluster.refresh([])).brokers[0]?.nodeId}` })
  const entries = await cluster
    .retrying(read)
    .catch((error: unknown) => (isPermissionFault(error) ? [] : Promise.reject(error)))
  const textOf = (key: string) => entries.find((each) => each.key === key)?.value ?? ''
  return {
    superUsers: textOf('super.users')
      .split(';')
      .map((each) => each.trim()),
    allowsWithoutAcl: textOf('allow.everyone.if.no.acl.found').toLowerCase() === 'true',
  }
}

/** The caution that a retry of failed jobs needs. */
interface RetryRisk {
  readonly check: LetterCheck
  /** Set if somebody could choose records for a topic without having Write on it. The operator must then agree. */
  readonly warning: string | undefined
}

export async function retryRiskOf(cluster: Cluster, jobs: readonly FailedJob[]): Promise<RetryRisk> {
  const warnings: string[] = []
  let check: LetterCheck = 'if-present'
  for (const target of new Set(jobs.map(({ topic }) => topic).filter(isLegalTopicName))) {
    const { topic } = jobs[0]!.letter
    const outsiders = await findOutsiders(cluster, topic, target)
    if (outsiders === undefined) return { check: 'none', warning: undefined }
    if (outsiders.length > 0 || (await mayBeRevoked(cluster, topic, target))) check = 'always'
    if (outsiders.length === 0) continue
    warnings.push(
      `${nameText(someOf(outsiders))} can write to ${topic} but not to ${target}, and may have chosen which records of ${target} are repeated`,
    )
  }
  return { check, warning: warnings.join('. ') || undefined }
}

/** True if ACLs name no writer of the letters, though they protect the target. The writer's ACL may just have been deleted. */
async function mayBeRevoked(cluster: Cluster, topic: string, target: string): Promise<boolean> {
  try {
    return writersIn(await aclsOn(cluster, topic)).length === 0 && (await aclsOn(cluster, target)).length > 0
  } catch (error) {
    if (isPermissionFault(error)) return false
    throw error
  }
}
