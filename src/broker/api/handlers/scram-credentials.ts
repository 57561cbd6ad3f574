/**
 * DescribeUserScramCredentials and AlterUserScramCredentials, 0. The client salts the password, so the broker never
 * sees it. Unlike Kafka 4, one request may change both mechanisms of a user.
 */
import type { CredentialChange } from '../../../control-plane/coordination/index.ts'
import { findCredential, type MetadataImage, securityLevelProblem } from '../../../control-plane/metadata/index.ts'
import { apis, ErrorCode, type MessageType, scramKeys, scramMechanisms } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf, errorFieldsOf } from '../errors.ts'

type AlterRequest = MessageType<typeof apis.AlterUserScramCredentials.request>

const versions = { min: 0, max: 0 }
/** The request has no timeout. This one ends before the 30 s that clients wait. */
const timeoutMs = 25_000
const found = { errorCode: ErrorCode.NONE, errorMessage: '' }
const unknown = { errorCode: ErrorCode.RESOURCE_NOT_FOUND, errorMessage: 'The user has no SCRAM credential' }
const repeated = { errorCode: ErrorCode.DUPLICATE_RESOURCE, errorMessage: 'Duplicate user in the request' }

export const describeUserScramCredentials = defineApi({
  api: apis.DescribeUserScramCredentials,
  versions,
  access: { cluster: 'describe' },
  handle({ users }, { services }) {
    const { security } = services.coordination.image
    const names = users?.length ? users.map(({ name }) => name) : namesOf([...security.credentials.values()]).sort()
    const results = [...Map.groupBy(names, (name) => name)].map(([user, mentions]) =>
      mentions.length > 1 ? { user, ...repeated, credentialInfos: [] } : describeUser(security, user),
    )
    return { body: { ...found, results } }
  },
  errorResponse: ({ users }, errorCode) => ({
    ...errorFieldsOf(errorCode),
    results: (users ?? []).map(() => ({ user: '', errorCode, errorMessage: null, credentialInfos: [] })),
  }),
})

function describeUser(security: MetadataImage['security'], user: string) {
  const credentialInfos = scramMechanisms
    .flatMap(({ id }) => findCredential(security, user, id) ?? [])
    .map(({ mechanism, iterations }) => ({ mechanism, iterations }))
  return { user, ...(credentialInfos.length > 0 ? found : unknown), credentialInfos }
}

export const alterUserScramCredentials = defineApi({
  api: apis.AlterUserScramCredentials,
  versions,
  access: { cluster: 'alter' },
  async handle(request, { services: { coordination, config }, connection: { signal } }) {
    const errorMessage = securityLevelProblem(coordination.image)
    if (errorMessage) return { body: refuseAll(request, { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage }) }
    const login = config.interBrokerLogin
    const ownUser = login?.mechanism.startsWith('SCRAM') && 'username' in login ? login.username : undefined
    if (request.deletions.some(({ name }) => name === ownUser)) {
      const errorMessage = `The brokers log in as ${ownUser}, so deleting that user would stop the replication. Give them another user first`
      return { body: refuseAll(request, { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage }) }
    }
    const deletions = request.deletions.map(({ name, mechanism }) => ({ name, mechanism, verifier: null }))
    const changes = [...deletions, ...request.upsertions.map(changeOf)]
    const outcomes = await coordination.admin.alterCredentials({ changes, onlyAsFirst: false }, { timeoutMs, signal })
    const results = outcomes.map((outcome) => ({
      user: outcome.name,
      errorCode: outcome.ok ? ErrorCode.NONE : errorCodeOf(outcome.reason),
      errorMessage: outcome.ok ? null : outcome.message,
    }))
    return { body: { results } }
  },
  errorResponse: (request, errorCode) => refuseAll(request, errorFieldsOf(errorCode)),
})

/** The salted password is enough to log in, so only the keys derived from it leave this broker. */
function changeOf(upsertion: AlterRequest['upsertions'][number]): CredentialChange {
  const { name, mechanism, iterations, salt, saltedPassword } = upsertion
  const scram = scramMechanisms.find(({ id }) => id === mechanism)
  // The controller refuses an unknown mechanism.
  const keys = scram === undefined ? { storedKey: '', serverKey: '' } : scramKeys(scram, saltedPassword)
  return { name, mechanism, verifier: { salt: salt.toString('base64'), iterations, ...keys } }
}

function refuseAll({ deletions, upsertions }: AlterRequest, error: ReturnType<typeof errorFieldsOf>) {
  return { results: namesOf([...deletions, ...upsertions]).map((user) => ({ user, ...error })) }
}

function namesOf(credentials: readonly { readonly name: string }[]): string[] {
  return [...new Set(credentials.map(({ name }) => name))]
}
