/**
 * writers: who can write a topic's records or settings, by the cluster's ACLs. A command asks before it trusts those to
 * change something else.
 */

import { type Cluster, describeTopicSettings } from '../../client/engine/index.ts'
import type { FailedJobRef, LetterCheck } from '../../client/jobs/index.ts'
import { isLegalTopicName, nameText, someOf } from '../../foundation/base/index.ts'
import { isInternalTopic, scheduleTargetOf } from '../../foundation/config/index.ts'
import { type Acl, ErrorCode } from '../../foundation/protocol/index.ts'
import { everyone, Grants } from './grants.ts'

export { Grants }

/** The warning of a command that goes on without the ACLs. `question` begins with "whether". */
function uncheckedText(question: string): string {
  return `It could not be checked ${question}, because this user cannot list the ACLs of the cluster`
}

/** True if the ACLs let somebody write to `topic`, but not to `target`. False, with a warning, for a user who may not list ACLs. */
export type OutsiderCheck = (topic: string, target: string) => Promise<boolean>

/** The check reads the ACLs once, when it first compares two different topics. */
export function outsiderCheckOf(cluster: Cluster, onWarning?: (text: string) => void): OutsiderCheck {
  let readingGrants: Promise<Grants | undefined> | undefined
  let readingSchedules: Promise<Schedules> | undefined
  const warnings = new Set<string>()
  const warnOnce = (text: string) => {
    if (!warnings.has(text)) onWarning?.(text)
    warnings.add(text)
  }
  return async (topic, target) => {
    if (topic === target) return false
    readingGrants ??= Grants.read(cluster)
    const grants = await readingGrants
    if (grants === undefined) warnOnce(uncheckedText(`whether somebody can write to ${topic} but not to ${target}`))
    if (!grants?.settings.isEnabled) return false
    readingSchedules ??= readSchedules(cluster)
    const schedules = await readingSchedules
    if (outsidersOf(grants, schedules.targets, topic, target).length > 0) return true
    const unread = unreadText(grants, schedules, topic, target)
    if (unread !== undefined) warnOnce(unread)
    return false
  }
}

/** The principals who can write to `topic`, but not to `target`. */
function outsidersOf(grants: Grants, schedules: ReadonlyMap<string, string>, topic: string, target: string): string[] {
  const aclsOn = (name: string) => grants.aclsOn('topic', name)
  const [own, ofTarget] = [aclsOn(topic), aclsOn(target)]
  const { superUsers, allowsWithoutAcl } = grants.settings
  const writers: Writer[] = own.length === 0 && allowsWithoutAcl ? [{ principal: everyone, host: '*' }] : writersIn(own)
  for (const [name, to] of schedules) if (to === topic) writers.push(...writersIn(aclsOn(name)))
  const beyond = schedules.has(target) ? aclsOn(schedules.get(target)!) : []
  const denials = [...ofTarget, ...beyond].filter((acl) => coversWrite(acl) && acl.permission === 'deny')
  const isAllowed = (writer: Writer) =>
    (ofTarget.length === 0 && allowsWithoutAcl) || writersIn(ofTarget).some((acl) => includes(acl, writer))
  const isDenied = ({ principal }: Writer) =>
    denials.some((acl) => principal === everyone || [principal, everyone].includes(acl.principal))
  const outsiders = writers.filter((writer) => !isAllowed(writer) || isDenied(writer)).map(({ principal }) => principal)
  return [...new Set(outsiders)].filter((principal) => !superUsers.includes(principal))
}

/** A warning if there would be outsiders, should one of the topics with unreadable settings be a schedule topic of `topic`. */
function unreadText(grants: Grants, { unread }: Schedules, topic: string, target: string): string | undefined {
  const suspects = unread.filter(
    (name) => name !== topic && outsidersOf(grants, new Map([[name, topic]]), topic, target).length > 0,
  )
  if (suspects.length === 0) return undefined
  const question = `whether somebody can write to ${topic} through a schedule topic, but not to ${target}`
  return `It could not be checked ${question}, because this user cannot read the settings of ${someOf(suspects)}`
}

interface Schedules {
  /** The target of each schedule topic. */
  readonly targets: ReadonlyMap<string, string>
  /** The topics whose settings the user may not read. Any of them may be a schedule topic. */
  readonly unread: readonly string[]
}

export async function readSchedules(cluster: Cluster): Promise<Schedules> {
  const names = (await cluster.allTopics()).map(({ name }) => name)
  const targets = new Map<string, string>()
  const unread: string[] = []
  for (const { topic, errorCode, own } of await describeTopicSettings(cluster, names, ['schedule.target'])) {
    if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED && !isInternalTopic(topic)) unread.push(topic)
    const target = scheduleTargetOf(own)
    if (target !== undefined) targets.set(topic, target)
  }
  return { targets, unread }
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

/** The caution that a retry of failed jobs needs. */
interface RetryRisk {
  readonly check: LetterCheck
  /** Set if somebody could choose records for a topic without having Write on it. The operator must then agree. */
  readonly warning: string | undefined
  /** Set if the ACLs, or the settings of possible schedule topics, could not be read. The retry goes on without a question. */
  readonly unchecked?: string | undefined
}

export async function retryRiskOf(cluster: Cluster, jobs: readonly FailedJobRef[]): Promise<RetryRisk> {
  const grants = await Grants.read(cluster)
  const targets = [...new Set(jobs.map(({ topic }) => topic).filter(isLegalTopicName))]
  if (grants === undefined) {
    const risk = { check: 'if-present', warning: undefined } as const
    if (targets.length === 0) return risk
    const question = `whether somebody can write to ${jobs[0]!.letter.topic} but not to ${someOf(targets)}`
    return {
      ...risk,
      unchecked: `${uncheckedText(question)}. A dead letter whose original is deleted is taken on trust`,
    }
  }
  if (!grants.settings.isEnabled) return { check: 'none', warning: undefined }
  const schedules = await readSchedules(cluster)
  const warnings: string[] = []
  const unread: string[] = []
  let check: LetterCheck = 'if-present'
  for (const target of targets) {
    const { topic } = jobs[0]!.letter
    const outsiders = outsidersOf(grants, schedules.targets, topic, target)
    if (outsiders.length > 0 || mayBeRevoked(grants, topic, target)) check = 'always'
    if (outsiders.length === 0) {
      const text = unreadText(grants, schedules, topic, target)
      if (text !== undefined) unread.push(text)
      continue
    }
    warnings.push(
      `${nameText(someOf(outsiders))} can write to ${topic} but not to ${target}, and may have chosen which records of ${target} are repeated`,
    )
  }
  return { check, warning: warnings.join('. ') || undefined, unchecked: unread.join('. ') || undefined }
}

/** True if ACLs name no writer of the letters, though they protect the target. The writer's ACL may just have been deleted. */
function mayBeRevoked(grants: Grants, topic: string, target: string): boolean {
  return writersIn(grants.aclsOn('topic', topic)).length === 0 && grants.aclsOn('topic', target).length > 0
}
