/**
 * Decides how the topic keys that Kafka lacks are described to a client. No single description suits all tools:
 *
 * | audience        | a user's setting | state until the promotion | state from the promotion on |
 * |-----------------|------------------|---------------------------|-----------------------------|
 * | rookery-command | writable         | the topic's, read-only    | the topic's, read-only      |
 * | mirror-maker    | read-only        | the topic's, read-only    | the topic's, read-only      |
 * | other-tool      | writable         | the topic's, read-only    | a default, read-only        |
 *
 * MirrorMaker copies every writable key, and Kafka refuses ours. A script writes back only the writable keys, and so removes a
 * read-only setting. Terraform and Strimzi compare a topic's own keys with a declaration, but ignore defaults.
 *
 * A client can claim any audience, so this is no matter of access.
 */
import type { AnyKey } from './keys/keys.ts'
import { isUnpromotedCopy } from './keys/mirror-keys.ts'
import type { TopicOverrides } from './topic-config.ts'

export type Audience = 'rookery-command' | 'mirror-maker' | 'other-tool'

/** The description of a key that the topic sets. A request that names the key always learns its true source. */
export function describeAs(
  { role }: Pick<AnyKey, 'role'>,
  topicSettings: TopicOverrides,
  audience: Audience,
  isNamedInRequest: boolean,
): { readonly readOnly: boolean; readonly source: 'topic' | 'default' } {
  if (role !== 'state') return { readOnly: role === 'setting' && audience === 'mirror-maker', source: 'topic' }
  const isDefault = audience === 'other-tool' && !isNamedInRequest && !isUnpromotedCopy(topicSettings)
  return { readOnly: true, source: isDefault ? 'default' : 'topic' }
}
