/** Takes keys and certificates out of a store in Java's old JKS format. */
import { createPrivateKey, type KeyObject } from 'node:crypto'
import jks from 'jks-js'
import { messageOf } from '../../../base/index.ts'

export interface JksContent {
  /** In DER. As in Java, a key's own certificate is trusted, and the rest of its chain is not. */
  readonly trusted: readonly Buffer[]
  readonly keys: readonly JksKey[]
}

export interface JksKey {
  /** In DER, the key's own certificate first. */
  readonly chain: readonly Buffer[]
  /** Returns undefined if the password is wrong. Throws for a key that is neither RSA nor EC. */
  decrypt(password: string): KeyObject | undefined
}

/**
 * Returns undefined if the password is wrong or the content was changed. Throws if the store is malformed. As in Java, the
 * checksum is verified only if there is a password.
 */
export function openJks(bytes: Buffer, password: string): JksContent | undefined {
  const entries = unlessFailing('Password verification failed', () => jks.parseJks(bytes, password))
  if (entries === undefined) return undefined
  return {
    trusted: entries
      .flatMap((entry) => ('cert' in entry ? [entry.cert] : entry.chain.slice(0, 1)))
      .map(({ value }) => value),
    keys: entries
      .filter((entry) => 'chain' in entry)
      .map(({ chain, protectedPrivateKey }) => ({
        chain: chain.map(({ value }) => value),
        decrypt: (text) =>
          unlessFailing('Cannot recover key', () => createPrivateKey(jks.decrypt(protectedPrivateKey, text))),
      })),
  }
}

/** The library's errors differ only in their messages. */
function unlessFailing<Result>(message: string, run: () => Result): Result | undefined {
  try {
    return run()
  } catch (error) {
    if (messageOf(error) === message) return undefined
    throw error
  }
}
