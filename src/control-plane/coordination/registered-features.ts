import { generationFeatures, releaseFeature, type SupportedFeature, supportedFeatures } from '../metadata/index.ts'

/** The features that a node registers with. */
export function registeredFeatures(config: {
  readonly values: { readonly nodeGeneration: number }
}): readonly SupportedFeature[] {
  return [...supportedFeatures, releaseFeature, ...generationFeatures(config.values.nodeGeneration)]
}
