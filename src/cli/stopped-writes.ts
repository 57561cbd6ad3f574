/** Asks before a command stops writes or loses records. */
import { RookeryError } from '../base/index.ts'
import { confirmed, note } from './output.ts'

/**
 * Prints the warnings, and asks at a terminal. Without one the command goes on, as scripts expect. A failure of
 * `findWarnings` is a warning too, and no error: the user may lack a permission that the change itself does not need.
 */
export async function confirmedDespite(
  findWarnings: () => Promise<readonly string[]>,
  { yes }: { readonly yes?: boolean },
): Promise<boolean> {
  const warnings = await findWarnings().catch((error: unknown) => {
    if (!(error instanceof RookeryError)) throw error
    return [`Could not check which partitions this would stop: ${error.message}`]
  })
  for (const warning of warnings) note(`rookery: ${warning}`)
  return warnings.length === 0 || yes === true || (await confirmed('Go on?'))
}
