import { type AclFilter, deleteAcls } from '../../client/engine/admin/acls/index.ts'
import type { Cluster } from '../../client/engine/index.ts'
import { counted } from '../../foundation/base/index.ts'
import type { Acl } from '../../foundation/protocol/index.ts'
import { note } from '../terminal/output.ts'

/**
 * Deletes ACLs. A large deletion takes several requests, so its error alone would hide that some ACLs are gone.
 * `earlierCount` is the number of ACLs that the same command has deleted before.
 */
export async function deleteOrNoteProgress(
  cluster: Cluster,
  filters: readonly AclFilter[],
  earlierCount = 0,
): Promise<readonly Acl[]> {
  let deletedCount = earlierCount
  try {
    return await deleteAcls(cluster, filters, (count) => {
      deletedCount = earlierCount + count
    })
  } catch (error) {
    if (deletedCount > 0)
      note(`rookery: Deleted at least ${counted(deletedCount, 'ACL')}. Run the command again for the rest`)
    throw error
  }
}
