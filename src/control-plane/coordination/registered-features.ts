import type { ParsedConfig } from '../../foundation/config/index.ts'
import {
  derivedMinimumFeature,
  generationFeatures,
  releaseFeature,
  type SupportedFeature,
  supportedFeatures,
} from '../metadata/index.ts'

/** The features that a node registers with. `config` is that of its start, without the settings in the metadata. */
export function registeredFeatures(config: {
  readonly values: { readonly nodeGeneration: number }
  readonly topicDefaultTexts: ParsedConfig['topicDefaultTexts']
}): readonly SupportedFeature[] {
  return [
    ...supportedFeatures,
    releaseFeature,
    ...(config.topicDefaultTexts.has('min.insync.replicas') ? [] : [derivedMinimumFeature]),
    ...generationFeatures(config.values.nodeGeneration),
  ]
}
