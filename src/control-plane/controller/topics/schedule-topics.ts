import { metadataTopic } from '../../../foundation/base/index.ts'
import { isInternalTopic, isSchemaStore, scheduleTargetOf } from '../../../foundation/config/index.ts'
import { type MetadataImage, scheduleProblem } from '../../metadata/index.ts'

/**
 * Checks the `schedule.target` settings of one request against the cluster and against each other. A target is never a
 * schedule topic, which also rules out circles: a delivered record has no due time, so a second one would refuse it.
 */
export class ScheduleTargets {
  readonly #image: MetadataImage
  /** Target by schedule topic. Built on first use, since it takes a pass over all topics. */
  #targets: Map<string, string> | undefined

  constructor(image: MetadataImage) {
    this.#image = image
  }

  /** Returns the reason why `topic` cannot have these settings. Otherwise they count for the rest of the request. */
  admit(topic: string, configs: ReadonlyMap<string, string | null>): string | undefined {
    const target = scheduleTargetOf(configs)
    if (target === undefined) return undefined
    if (target !== scheduleTargetOf(this.#image.configs.of('topic', topic))) {
      const error = scheduleProblem(this.#image) ?? this.#errorOf(topic, target)
      if (error !== undefined) return `schedule.target=${target}: ${error}`
      this.#all().set(topic, target)
    }
    if (configs.has('cleanup.policy')) return undefined
    return 'A schedule topic needs cleanup.policy=compact, which keeps only the last record of each key: set it too'
  }

  #errorOf(topic: string, target: string): string | undefined {
    const internal = [topic, target].find(
      (name) => isInternalTopic(name) || name === metadataTopic || isSchemaStore(this.#image.configs.of('topic', name)),
    )
    if (internal !== undefined) return `${internal} is an internal topic`
    if (target === topic) return 'a topic cannot deliver to itself'
    if (this.#all().has(target)) return `${target} is a schedule topic itself; expected an ordinary topic`
    const [source] = [...this.#all()].find(([, each]) => each === topic) ?? []
    return source && `${topic} is the target of ${source}, so it cannot be a schedule topic`
  }

  #all(): Map<string, string> {
    this.#targets ??= scheduleTopicsOf(this.#image)
    return this.#targets
  }
}

/** The target of each schedule topic. */
function scheduleTopicsOf({ topics, configs }: MetadataImage): Map<string, string> {
  const targets = new Map<string, string>()
  for (const { name } of topics.all()) {
    const target = scheduleTargetOf(configs.of('topic', name))
    if (target !== undefined) targets.set(name, target)
  }
  return targets
}
