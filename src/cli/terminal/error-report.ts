import { advisedErrorText, ClusterUnreachableError } from '../../client/engine/index.ts'
import { RookeryError } from '../../foundation/base/index.ts'
import { ConfigError } from '../../foundation/config/index.ts'
import { KafkaClientError } from '../../foundation/network/index.ts'
import { DirectoryLockedError, FileError, NetworkError } from '../../foundation/platform/index.ts'
import { exitCodes, UsageError } from '../exit.ts'

export interface ErrorReport {
  readonly exitCode: number
  /** For a person, without a line feed at its end. */
  readonly text: string
}

export const connectionFlags = { address: '--bootstrap-server (-b)', security: '--command-config' }

/** Reports an expected error as a sentence, and a bug with its stack. */
export function reportOf(error: unknown): ErrorReport {
  if (error instanceof ConfigError || error instanceof UsageError) {
    return { exitCode: exitCodes.usage, text: error.message }
  }
  return { exitCode: exitCodes.error, text: sentenceOf(error) }
}

function sentenceOf(error: unknown): string {
  if (error instanceof NetworkError && error.operation === 'listen') return listenSentence(error)
  const hasTriedAddresses = error instanceof ClusterUnreachableError && error.errors.length > 0
  if (error instanceof NetworkError || error instanceof KafkaClientError || hasTriedAddresses) {
    return advisedErrorText(error, connectionFlags)
  }
  if (error instanceof FileError) return fileSentence(error)
  if (error instanceof DirectoryLockedError) return error.message
  if (error instanceof RookeryError) return fileSentenceWithin(error) ?? withCauses(error)
  if (isSystemError(error)) return error.message
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}

/** True for a failed system call, such as reading a file without permission. */
function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && typeof (error as NodeJS.ErrnoException).syscall === 'string'
}

function listenSentence({ address, systemCode, message }: NetworkError): string {
  const remedy = 'choose another with --port PORT or --override listeners=PLAINTEXT://localhost:PORT'
  if (systemCode === 'EADDRINUSE') return `${address} is in use by another program: stop that program, or ${remedy}`
  if (systemCode === 'EACCES') return `This user may not listen on ${address}: ${remedy}`
  if (systemCode === 'EADDRNOTAVAIL' || systemCode === 'ENOTFOUND') {
    return `listeners: ${address} is not an address of this machine: ${remedy}`
  }
  return message
}

function fileSentence(error: FileError): string {
  return adviceFor(error) ?? error.message
}

/** The message for an error caused by a file. It gives the remedy rather than the failed operation. */
function fileSentenceWithin(error: RookeryError): string | undefined {
  let cause: unknown = error
  for (let depth = 0; depth < 5 && cause instanceof Error && !(cause instanceof FileError); depth++) cause = cause.cause
  return cause instanceof FileError ? adviceFor(cause) : undefined
}

function adviceFor({ path, operation, systemCode, message }: FileError): string | undefined {
  const remedy = 'choose another directory with --override log.dirs=DIR'
  switch (systemCode) {
    case 'EROFS':
      return `The disk of ${path} is read-only: make it writable, or ${remedy}`
    case 'EACCES':
    case 'EPERM': {
      const userId = process.getuid?.()
      const chown = userId ? `give the data directory to user id ${userId} with chown -R ${userId} DIR, or ` : ''
      return `This user may not ${operation} ${path}: ${chown}${remedy}`
    }
    case 'ENOSPC':
    case 'EDQUOT':
      return `The disk is full: cannot ${operation} ${path}`
    case 'ENOTDIR':
    case 'EEXIST':
      return `${path} is not a directory: a file is in the way. Rename it, or ${remedy}`
    default:
      return operation === 'make directory' ? `${message}: ${remedy}` : undefined
  }
}

/** Joins the distinct messages of an error and its causes. They already include the system's message. */
function withCauses(error: RookeryError): string {
  const messages: string[] = []
  for (let each: unknown = error; each instanceof RookeryError && messages.length < 5; each = each.cause) {
    const { message } = each
    if (!messages.some((said) => said.includes(message))) messages.push(message)
  }
  return messages.join(': ')
}
