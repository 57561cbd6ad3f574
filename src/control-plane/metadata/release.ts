/**
 * Only neighbouring releases run in one cluster. So a node tells its release as a number, 15 for 0.15: in its hello, in its
 * answers as the controller, and in its registration. There it is a feature that never gets a level, because every release
 * stores those.
 */
import { type SupportedFeature, scheduleVersion } from './records.ts'

export const thisRelease = 15
/** The oldest release that may run beside this one. */
export const floorRelease = 14

export const releaseFeature: SupportedFeature = { name: 'rookery.release', minLevel: 0, maxLevel: thisRelease }

interface Registered {
  readonly features: readonly Omit<SupportedFeature, 'minLevel'>[]
}

/**
 * The release that a node ran when it registered. 0.14 tells none, but is the first with `scheduleVersion.updates`.
 * 13 stands for all older ones too.
 */
function releaseOf({ features }: Registered): number {
  const maxLevelOf = (name: string) => features.find((feature) => feature.name === name)?.maxLevel ?? 0
  return maxLevelOf(releaseFeature.name) || (maxLevelOf(scheduleVersion.feature) >= scheduleVersion.updates ? 14 : 13)
}

export function isTooOld(node: Registered): boolean {
  return releaseOf(node) < floorRelease
}

/** The releases below the floor, for messages. */
export const tooOldReleases = `Rookery 0.${floorRelease - 1} or older`

export function tooOldText(node: string): string {
  return `${node} runs ${tooOldReleases}, which cannot run beside this release. Upgrade to 0.${floorRelease} first, or stop all nodes and upgrade them together`
}
