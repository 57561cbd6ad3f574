import { limitedGroupsOf, type TopicImage } from '../../../control-plane/metadata/index.ts'
import type { ListedGroup } from '../../coordinators/group/index.ts'
import type { ApiServices } from '../services.ts'

/**
 * The share groups that a topic remembers, as far as this broker knows: those whose state there was deleted, and those that
 * were given limits for it. Undefined while one of its share coordinators cannot tell.
 */
export async function rememberedGroupsOf(
  { topicId }: TopicImage,
  { share, coordination }: ApiServices,
): Promise<ListedGroup[] | undefined> {
  const deleted = await share.deletedGroupsOf(topicId)
  if (deleted === undefined) return undefined
  const groupIds = new Set([...deleted, ...limitedGroupsOf(coordination.image, topicId)])
  return Array.from(groupIds, (groupId) => ({ groupId, protocolType: 'share', state: 'Dead', type: 'share' }))
}
