import { scramMechanisms } from '../../foundation/protocol/index.ts'
import { findCredential, type MetadataDelta, type MetadataImage } from '../metadata/index.ts'

interface ScramSession {
  readonly user: string
  readonly mechanismId: number
  end(): void
}

/** The SCRAM logins of one thread that end when their user is deleted. */
export class ScramSessions {
  readonly #image: () => MetadataImage
  readonly #sessions = new Set<ScramSession>()
  #credentials: MetadataImage['security']['credentials'] | undefined

  constructor(image: () => MetadataImage) {
    this.#image = image
  }

  /** Calls `end` once the user has no password for the mechanism. The result stops the watch. Other mechanisms are not watched. */
  watch(user: string, mechanism: string, end: () => void): (() => void) | undefined {
    const mechanismId = scramMechanisms.find(({ name }) => name === mechanism)?.id
    if (mechanismId === undefined) return undefined
    const session = { user, mechanismId, end }
    this.#sessions.add(session)
    this.#check(session, this.#image())
    return () => void this.#sessions.delete(session)
  }

  apply(delta: MetadataDelta, image: MetadataImage): void {
    if (image.security.credentials === this.#credentials) return
    this.#credentials = image.security.credentials
    const wasDeleted = deletionsIn(delta, image)
    for (const session of this.#sessions) {
      if (wasDeleted(session)) this.#end(session)
      else this.#check(session, image)
    }
  }

  #check(session: ScramSession, { security }: MetadataImage): void {
    if (findCredential(security, session.user, session.mechanismId) === undefined) this.#end(session)
  }

  #end(session: ScramSession): void {
    this.#sessions.delete(session)
    session.end()
  }
}

/** A user may be deleted and created again in one step. A snapshot cannot tell that from a new password, so both count. */
function deletionsIn({ base, records }: MetadataDelta, image: MetadataImage): (session: ScramSession) => boolean {
  if (records === undefined) {
    return ({ user, mechanismId }) => {
      const [before, after] = [base, image].map(({ security }) => findCredential(security, user, mechanismId))
      return before !== undefined && before.storedKey !== after?.storedKey
    }
  }
  const removed = records.filter((record) => record.type === 'RemoveUserScramCredential')
  const keys = new Set(removed.map(({ mechanism, name }) => `${mechanism} ${name}`))
  return ({ user, mechanismId }) => keys.has(`${mechanismId} ${user}`)
}
