import { LRUCache } from 'lru-cache'
import { type IpRange, ipAddressOf, ipRangeOf } from '../../foundation/base/index.ts'
import { type AclBinding, aclCodes } from '../../foundation/protocol/index.ts'
import type { AclTable } from '../metadata/index.ts'

export type Operation = Exclude<keyof typeof aclCodes.operation, 'all'>
export type ResourceType = 'topic' | 'group' | 'cluster' | 'transactionalId' | 'user'

/** 'unmatched': the resource has ACLs, but none for this client and operation. 'no-acl': it has none at all. */
export type Verdict = 'denied' | 'allowed' | 'unmatched' | 'no-acl'

/** The parsed hosts of ACLs; false for a host that is no address. */
const ranges = new LRUCache<string, IpRange | false>({
  maxSize: 2 ** 22,
  sizeCalculation: (_range, host) => 200 + host.length,
  memoMethod: (host) => ipRangeOf(host) ?? false,
})

/** A client as ACLs see it. */
export class Requester {
  /** `User:app`. */
  readonly principal: string
  readonly host: string
  #address: bigint | undefined

  constructor(principal: string, host: string) {
    this.principal = principal
    this.host = host
  }

  /** `host` is that of an ACL. Addresses are compared as numbers, because Java and Node spell IPv6 differently. */
  isAt(host: string): boolean {
    if (host === '*' || host === this.host) return true
    const range = ranges.memo(host)
    if (range === false) return false
    const { first, last } = range
    this.#address ??= ipAddressOf(this.host) ?? -1n
    return first <= this.#address && this.#address <= last
  }
}

const everyone = 'User:*'
/** No topic name contains this character. */
const unusedName = '\0'

/** Decides by the rules of Kafka's StandardAuthorizer. Undefined if no ACL is for this client and operation. */
export function decide(
  acls: AclTable,
  requester: Requester,
  operation: Operation,
  type: ResourceType,
  name: string,
): 'denied' | 'allowed' | undefined {
  let verdict: 'denied' | 'allowed' | undefined
  const apply = (acl: AclBinding): void => {
    if (verdict === 'denied' || !covers(acl, codes[operation]) || !requester.isAt(acl.host)) return
    verdict = isAllow(acl) ? 'allowed' : 'denied'
  }
  acls.visitApplying(requester.principal, aclCodes.resource[type], name, apply)
  acls.visitApplying(everyone, aclCodes.resource[type], name, apply)
  return verdict
}

/** Example names: if the requester may do `operation` with any topic, it may with one of these. */
export function* sampleTopics(acls: AclTable, { principal }: Requester, operation: Operation): Generator<string> {
  yield unusedName
  for (const owner of [principal, everyone]) {
    for (const acl of acls.ofPrincipal(owner)) {
      if (acl.resourceType !== aclCodes.resource.topic || !isAllow(acl) || !covers(acl, codes[operation])) continue
      yield acl.patternType === aclCodes.pattern.prefixed ? acl.resourceName + unusedName : acl.resourceName
    }
  }
}

const codes = aclCodes.operation
/** Only an ALLOW implies another operation. */
const implied: Readonly<Record<number, number>> = {
  [codes.read]: codes.describe,
  [codes.write]: codes.describe,
  [codes.delete]: codes.describe,
  [codes.alter]: codes.describe,
  [codes.alterConfigs]: codes.describeConfigs,
}

function covers(acl: AclBinding, asked: number): boolean {
  const { operation } = acl
  return operation === asked || operation === codes.all || (isAllow(acl) && implied[operation] === asked)
}

function isAllow({ permissionType }: AclBinding): boolean {
  return permissionType === aclCodes.permission.allow
}
