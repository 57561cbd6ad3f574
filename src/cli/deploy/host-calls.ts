/** A call of a function of host.sh, and its results. The command and the agent both make such calls. */
import { RookeryError } from '../../foundation/base/index.ts'
import type { Outcome } from './remote.ts'

export class DeployError extends RookeryError {
  override readonly code = 'DEPLOY_FAILED'
}

/** The results of a call, by name. A missing result is empty. */
export type Results = (name: string) => string

/** The braces keep a shell from running a script that was cut off. */
export function scriptOf(definitions: string, call: string): string {
  return `{\n${definitions}\n${call}\nexit\n}\n`
}

export function resultsOf({ stdout }: Outcome): Results {
  const texts = new Map(Array.from(stdout.matchAll(/^@(\S+) (\S*)$/gm), ([, name, base64]) => [name, base64]))
  return (name) => Buffer.from(texts.get(name) ?? '', 'base64').toString()
}

export function reasonOf({ exitCode, stderr }: Outcome): string {
  return stderr.replaceAll('\r', '').trim() || `The command ended with ${exitCode}`
}
