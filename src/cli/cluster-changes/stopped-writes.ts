/** Asks before a command stops writes or loses records. */
import { RookeryError } from '../../foundation/base/index.ts'
import { confirmed, note } from '../terminal/output.ts'

/**
 * Prints the warnings, and asks at a terminal. Without one the command goes on, as scripts expect. It also goes on if the
 * cluster does not answer `findWarnings`: the user may lack a permission, and the command reports other faults itself.
 */
export async function confirmedDespite(
  findWarnings: () => Promise<readonly string[]>,
  { yes }: { readonly yes?: boolean },
): Promise<boolean> {
  const warnings = await findWarnings().catch((error: unknown) => {
    if (!(error instanceof RookeryError)) throw error
    note(`rookery: Could not check which partitions this would stop: ${error.message}`)
    return []
  })
  for (const warning of warnings) note(`rookery: ${warning}`)
  return warnings.length === 0 || yes === true || (await confirmed('Go on?'))
}
