import { type MetadataImage, securityLevelProblem } from '../../metadata/index.ts'
import { maxRecordsPerRequest } from '../decision.ts'

/** A refused change of ACLs or quotas. */
export interface AccessRefusal {
  readonly ok: false
  readonly reason: 'invalid-request' | 'unsupported-version' | 'policy-violation'
  readonly message: string
}

export function invalidRequest(message: string): AccessRefusal {
  return { ok: false, reason: 'invalid-request', message }
}

export function tooManyChanges(subject: string): AccessRefusal {
  return {
    ok: false,
    reason: 'policy-violation',
    message: `One request may change at most ${maxRecordsPerRequest} ${subject}`,
  }
}

/** Refuses while the cluster may have nodes that cannot read the records. */
export function levelRefusal(image: MetadataImage): AccessRefusal | undefined {
  const message = securityLevelProblem(image)
  return message === undefined ? undefined : { ok: false, reason: 'unsupported-version', message }
}
