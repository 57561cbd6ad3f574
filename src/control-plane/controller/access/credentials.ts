import { type ScramVerifier, scramIterations, scramMechanisms } from '../../../foundation/protocol/index.ts'
import { findCredential, type MetadataImage, type MetadataRecord, securityLevelProblem } from '../../metadata/index.ts'
import type { Decision } from '../decision.ts'

export interface CredentialChange {
  readonly name: string
  /** 1 is SCRAM-SHA-256, 2 is SCRAM-SHA-512. */
  readonly mechanism: number
  /** Null deletes the credential. */
  readonly verifier: ScramVerifier | null
}

export interface AlterCredentialsRequest {
  readonly changes: readonly CredentialChange[]
  /** The request does nothing, and has no results, if the cluster has ever had a user. */
  readonly onlyAsFirst: boolean
}

interface CredentialRefusal {
  readonly ok: false
  readonly reason:
    | 'unsupported-version'
    | 'unsupported-sasl-mechanism'
    | 'unacceptable-credential'
    | 'duplicate-resource'
    | 'resource-not-found'
    | 'policy-violation'
  readonly message: string
}

export type AlterCredentialResult = { readonly name: string } & ({ readonly ok: true } | CredentialRefusal)

/** Together these keep a request within one entry of the metadata log. */
const maxChanges = 2000
const maxNameBytes = 512
const maxSaltBytes = 256

/** Sets and deletes SCRAM credentials (KIP-554). Each user gets one result: all of its changes happen, or none. */
export function alterCredentials(
  image: MetadataImage,
  { changes, onlyAsFirst }: AlterCredentialsRequest,
): Decision<readonly AlterCredentialResult[]> {
  if (onlyAsFirst && image.security.hasHadUsers) return { records: [], response: [] }
  const ofRequest = requestRefusal(image, changes)
  const records: MetadataRecord[] = []
  const response: AlterCredentialResult[] = []
  for (const [name, own] of Map.groupBy(changes, (change) => change.name)) {
    const refusal = ofRequest ?? userRefusal(image, own)
    if (refusal === undefined) records.push(...own.map(recordOf))
    response.push({ name, ...(refusal ?? { ok: true }) })
  }
  // Storing some of the first users would keep the others out for ever.
  return { records: onlyAsFirst && response.some(({ ok }) => !ok) ? [] : records, response }
}

function requestRefusal(image: MetadataImage, changes: readonly CredentialChange[]): CredentialRefusal | undefined {
  const levelProblem = securityLevelProblem(image)
  if (levelProblem !== undefined) return refuse('unsupported-version', levelProblem)
  if (changes.length <= maxChanges) return undefined
  return refuse('policy-violation', `The request has ${changes.length} changes; expected at most ${maxChanges}`)
}

function userRefusal(image: MetadataImage, changes: readonly CredentialChange[]): CredentialRefusal | undefined {
  if (new Set(changes.map(({ mechanism }) => mechanism)).size < changes.length) {
    return refuse('duplicate-resource', 'A user credential cannot be altered twice in the same request')
  }
  return changes.map((change) => changeRefusal(image, change)).find(Boolean)
}

function changeRefusal(image: MetadataImage, change: CredentialChange): CredentialRefusal | undefined {
  const { name, mechanism, verifier } = change
  const outside = (what: string, value: number, min: number, max: number) =>
    value >= min && value <= max
      ? undefined
      : refuse('unacceptable-credential', `${what}: ${value}; expected ${min} to ${max}`)
  const ofName = outside('Bytes of the user name', Buffer.byteLength(name), 1, maxNameBytes)
  if (ofName !== undefined) return ofName
  if (!scramMechanisms.some(({ id }) => id === mechanism)) {
    return refuse('unsupported-sasl-mechanism', 'Unknown SCRAM mechanism')
  }
  if (verifier === null) {
    if (findCredential(image.security, name, mechanism) !== undefined) return undefined
    return refuse('resource-not-found', 'Attempt to delete a user credential that does not exist')
  }
  return (
    outside('Iterations', verifier.iterations, scramIterations.min, scramIterations.max) ??
    outside('Bytes of the salt', Buffer.byteLength(verifier.salt, 'base64'), 1, maxSaltBytes)
  )
}

function recordOf({ name, mechanism, verifier }: CredentialChange): MetadataRecord {
  if (verifier === null) return { type: 'RemoveUserScramCredential', name, mechanism }
  const { salt, storedKey, serverKey, iterations } = verifier
  return { type: 'UserScramCredential', name, mechanism, salt, storedKey, serverKey, iterations }
}

function refuse(reason: CredentialRefusal['reason'], message: string): CredentialRefusal {
  return { ok: false, reason, message }
}
