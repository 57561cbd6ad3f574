import { RemoteStorageError } from '../log/index.ts'

export function storeError(message: string): RemoteStorageError {
  return new RemoteStorageError(message, { isDamage: false })
}

export function damageError(key: string, reason: string): RemoteStorageError {
  return new RemoteStorageError(`${key} is damaged: ${reason}`, { isDamage: true })
}

/** Not damage: a broker with a newer release can read the object. */
export function formatError(key: string, kind: string, found: number, known: number): RemoteStorageError {
  const advice = found > known ? '. Use a newer release' : ''
  return storeError(`${key} has ${kind} format ${found}, and this release reads ${known}${advice}`)
}
