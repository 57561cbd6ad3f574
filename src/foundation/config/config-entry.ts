import type { AnyKey } from './keys/keys.ts'
import type { SettingSource } from './setting.ts'

/** The canonical texts of one broker key at each level. A text is null where its level sets none. */
export interface ConfigEntry {
  readonly key: AnyKey
  /** The text in effect. */
  readonly text: string | null
  /** Set in the cluster's metadata for this broker. */
  readonly dynamicText: string | null
  /** Set in the cluster's metadata for every broker. */
  readonly clusterDefaultText: string | null
  /** Set by the caller's `defaults`, the file, the environment or an override. */
  readonly staticText: string | null
  readonly defaultText: string | null
  /** Source of `staticText`. */
  readonly source: SettingSource
}
