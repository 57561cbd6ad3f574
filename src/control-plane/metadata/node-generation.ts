/** A registration carries `node.generation` as a feature that never gets a level, because every release stores those. */
import type { SupportedFeature } from './records.ts'

const name = 'rookery.node.generation'

export function generationFeatures(generation: number): SupportedFeature[] {
  return generation === 0 ? [] : [{ name, minLevel: 0, maxLevel: generation }]
}

export function generationOf(features: readonly SupportedFeature[]): number {
  return features.find((feature) => feature.name === name)?.maxLevel ?? 0
}
