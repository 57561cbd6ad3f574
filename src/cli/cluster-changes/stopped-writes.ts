/** Asks before a command stops writes or loses records. */
import type { ChangeWarning } from '../../client/engine/index.ts'
import { RookeryError } from '../../foundation/base/index.ts'
import { agreed, confirmed, note } from '../terminal/output.ts'

/**
 * Prints the warnings, and asks at a terminal. Without one the command goes on, as scripts expect, unless records would be lost.
 * It also goes on if the cluster does not answer `findWarnings`: the user may lack a permission, and the command reports other errors itself.
 */
export async function confirmedDespite(
  findWarnings: () => Promise<readonly ChangeWarning[]>,
  { yes }: { readonly yes?: boolean },
): Promise<boolean> {
  const warnings = await findWarnings().catch((error: unknown) => {
    if (!(error instanceof RookeryError)) throw error
    note(`rookery: Could not check which partitions this would stop: ${error.message}`)
    return []
  })
  for (const { text } of warnings) note(`rookery: ${text}`)
  const ask = warnings.some(({ isLoss }) => isLoss) ? agreed : confirmed
  return warnings.length === 0 || yes === true || (await ask('Go on?'))
}
