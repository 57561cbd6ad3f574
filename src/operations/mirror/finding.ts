import { isMissingApi, isPermissionError } from '../../client/engine/index.ts'
import { CorruptBatchError } from '../../foundation/protocol/index.ts'
import { MirrorError } from '../copy/index.ts'

/** Something that does not move, or that behaves otherwise after a move. The texts have no final full stop. */
export interface Finding {
  readonly kind:
    | 'cluster'
    | 'topic'
    | 'state'
    | 'default'
    | 'setting'
    | 'user'
    | 'group'
    | 'producer'
    | 'permission'
    | 'disk'
    | 'schema'
  /** A `problem` stops the move or a part of it. A `warning` needs a decision. */
  readonly severity: 'problem' | 'warning'
  /** The name of the topic, group, key or schema subject, or else `source` or `target`. */
  readonly subject: string
  /** Says what would happen, and names the subject. */
  readonly effect: string
  readonly remedy: string
}

export function problem(kind: Finding['kind'], subject: string, effect: string, remedy: string): Finding {
  return { kind, severity: 'problem', subject, effect, remedy }
}

export function warning(kind: Finding['kind'], subject: string, effect: string, remedy: string): Finding {
  return { kind, severity: 'warning', subject, effect, remedy }
}

export const isProblem = ({ severity }: Finding): boolean => severity === 'problem'
export const findingText = ({ effect, remedy }: Finding): string => `${effect}. ${remedy}`

/** Throws `MirrorError` with all problems, if there are any. */
export function refuseProblems(findings: readonly Finding[]): void {
  if (findings.some(isProblem)) throw new MirrorError(findings.filter(isProblem).map(findingText).join('\n'))
}

/** The findings of `find`, or one that says why `subject` cannot be checked: a permission, a missing API or unreadable records. */
export async function unlessDenied(
  subject: string,
  find: () => Promise<readonly Finding[]>,
): Promise<readonly Finding[]> {
  try {
    return await find()
  } catch (error) {
    const effect = `The ${subject} could not be checked`
    if (isPermissionError(error)) return [warning('permission', subject, effect, error.message)]
    if (isMissingApi(error) || error instanceof CorruptBatchError)
      return [warning('cluster', subject, effect, (error as Error).message)]
    throw error
  }
}

const maxNamed = 20

export function namesText(names: readonly string[]): string {
  const more = names.length > maxNamed ? `, and ${names.length - maxNamed} more` : ''
  return `${names.slice(0, maxNamed).join(', ')}${more}`
}
