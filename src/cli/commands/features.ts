import { highestKnownLevel, listFeatures, upgradeFeature } from '../../client/engine/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { UsageError } from '../exit.ts'
import { show, table } from '../terminal/output.ts'

export async function list(options: ClusterCommandOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const features = await listFeatures(cluster)
    await show(options, features, () =>
      table(
        [
          { title: 'FEATURE', value: (each) => each.name },
          { title: 'LEVEL', value: (each) => each.level },
          { title: 'MAX LEVEL', value: (each) => each.maxLevel },
        ],
        features,
      ),
    )
  })
}

export interface UpgradeOptions extends ClusterCommandOptions {
  readonly dryRun?: boolean
}

/** Raises a feature to `wanted`, or to the highest level that all brokers support. */
export async function upgrade(name: string, wanted: number | undefined, options: UpgradeOptions): Promise<void> {
  await withCluster(options, async (cluster) => {
    const features = await listFeatures(cluster)
    const feature = features.find((each) => each.name === name)
    if (feature === undefined) {
      throw new UsageError(`Unknown feature ${name}: expected ${features.map((each) => each.name).join(', ')}`)
    }
    // Asking for a level that only some brokers have makes the controller name one that lacks it.
    const level =
      wanted ?? (feature.maxLevel > feature.level ? feature.maxLevel : await highestKnownLevel(cluster, name))
    const { dryRun = false } = options
    if (level !== feature.level) await upgradeFeature(cluster, name, level, dryRun)
    await show(options, { name, previousLevel: feature.level, level, dryRun }, () => {
      if (level === feature.level) return `${name} is already at level ${level}\n`
      return `${name} ${dryRun ? 'can be raised' : 'raised'} from ${feature.level} to ${level}\n`
    })
  })
}
