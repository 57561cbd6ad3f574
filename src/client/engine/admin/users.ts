import {
  apis,
  ErrorCode,
  type MessageInput,
  type ScramMechanism,
  saltPassword,
  scramMechanisms,
} from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError, RequestRefusedError } from '../errors.ts'

export type ScramName = ScramMechanism['name']

export interface ScramUser {
  readonly name: string
  readonly credentials: readonly { readonly mechanism: ScramName; readonly iterations: number }[]
}

/** Those of `names` that exist, or all users. Sorted. Throws `RequestRefusedError`. */
export async function listUsers(cluster: Cluster, names?: readonly string[]): Promise<readonly ScramUser[]> {
  const users = names?.map((name) => ({ name })) ?? null
  const response = await (await cluster.any()).call(apis.DescribeUserScramCredentials, { users })
  expectNoError('Users', response.errorCode, response.errorMessage)
  return response.results
    .filter(({ errorCode }) => errorCode !== ErrorCode.RESOURCE_NOT_FOUND)
    .map(({ user, errorCode, errorMessage, credentialInfos }) => {
      expectNoError(`User ${user}`, errorCode, errorMessage)
      const credentials = scramMechanisms.flatMap(({ id, name }) =>
        credentialInfos
          .filter((each) => each.mechanism === id)
          .map(({ iterations }) => ({ mechanism: name, iterations })),
      )
      return { name: user, credentials }
    })
    .sort((left, right) => (left.name < right.name ? -1 : 1))
}

interface NewPassword {
  readonly name: string
  readonly mechanism: ScramName
  readonly password: string
  readonly iterations: number
}

/** Sends the salted password, never the password itself. Throws `RequestRefusedError`. */
export async function setPassword(
  cluster: Cluster,
  { name, mechanism, password, iterations }: NewPassword,
): Promise<void> {
  const scram = mechanismNamed(mechanism)
  const salt = cluster.platform.random.bytes(24)
  const saltedPassword = await saltPassword(scram, password, salt, iterations)
  const upsertions = [{ name, mechanism: scram.id, iterations, salt, saltedPassword }]
  await cluster.retrying(() => alter(cluster, { deletions: [], upsertions }))
}

/** Throws `RequestRefusedError`. */
export async function deleteCredential(cluster: Cluster, name: string, mechanism: ScramName): Promise<void> {
  await alter(cluster, { deletions: [{ name, mechanism: mechanismNamed(mechanism).id }], upsertions: [] })
}

/** Deletes the passwords of all mechanisms, since the listing that `user` is from may be old. Throws `RequestRefusedError`. */
export async function deleteUser(cluster: Cluster, user: ScramUser): Promise<void> {
  const listed = user.credentials.map(({ mechanism }) => mechanism)
  const unlisted = scramMechanisms.map(({ name }) => name).filter((name) => !listed.includes(name))
  // The listed ones come last, because a user who deletes itself may lose its connection with them.
  for (const mechanism of [...unlisted, ...listed]) {
    await deleteCredential(cluster, user.name, mechanism).catch((error: unknown) => {
      if (!(error instanceof RequestRefusedError && error.errorCode === ErrorCode.RESOURCE_NOT_FOUND)) throw error
    })
  }
}

/** Kafka refuses two changes of one user in a request, so callers send one at a time. */
async function alter(
  cluster: Cluster,
  request: MessageInput<typeof apis.AlterUserScramCredentials.request>,
): Promise<void> {
  const { results } = await (await cluster.forChange()).call(apis.AlterUserScramCredentials, request)
  for (const { user, errorCode, errorMessage } of results) expectNoError(`User ${user}`, errorCode, errorMessage)
}

function mechanismNamed(name: ScramName): ScramMechanism {
  return scramMechanisms.find((each) => each.name === name)!
}
