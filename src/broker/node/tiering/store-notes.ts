import type { Admin } from '../../../control-plane/coordination/index.ts'
import { tieredStoreResource } from '../../../control-plane/metadata/index.ts'

const timeoutMs = 10_000

/** Changes the notes of `metadata/tiered-store.ts`. Null removes a key. Rejects unless the controller has accepted that. */
export async function changeStoreNotes(admin: Admin, changes: ReadonlyMap<string, string | null>): Promise<void> {
  const request = { ...tieredStoreResource, changes, replaces: false }
  const [result] = await admin.alterConfigs([request], { timeoutMs, validateOnly: false })
  if (!result!.ok) throw new Error(result!.message)
}
