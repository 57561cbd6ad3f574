import { join } from 'node:path'
import { messageOf } from '../../../foundation/base/index.ts'
import { ConfigError } from '../../../foundation/config/index.ts'
import { type Platform, replaceFile, type Timer } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { readMetaProperties } from '../../../storage/log/index.ts'
import {
  epochJumpFeature,
  generationFeatures,
  logReportsFeature,
  type MetadataImage,
  type SupportedFeature,
  supportedFeatures,
} from '../../metadata/index.ts'

/** Its presence in the metadata directory means that the login is required. */
const markerFile = 'controller-login.required'
const markerText = 'Other nodes must log in on the controller listener.\n'

/** Part of the registration of a node that logs in. It never gets a level, so older controllers just store it. */
const loginFeature: SupportedFeature = { name: 'rookery.controller.login', minLevel: 0, maxLevel: 1 }

const pollMs = 500
const pollsPerWarning = 120
const pollsBeforeWarning = 10

/** The features that a node registers with. */
export function registeredFeatures(config: {
  readonly controllerLogin: unknown
  readonly zookeeper?: unknown
  readonly values?: { readonly nodeGeneration: number }
}): readonly SupportedFeature[] {
  return [
    ...supportedFeatures,
    ...(config.controllerLogin === undefined ? [] : [loginFeature]),
    ...(config.zookeeper === undefined ? [] : [logReportsFeature]),
    epochJumpFeature,
    ...generationFeatures(config.values?.nodeGeneration ?? 0),
  ]
}

/** For a node without a configured login. Throws `ConfigError` if it has required one before, and `FileError`. */
export async function checkNoLoginRequired(files: Platform['files'], directory: string): Promise<void> {
  if ((await files.stat(join(directory, markerFile))) === undefined) return
  const fault = `The controller listener has no login, but ${join(directory, markerFile)} records that peers must log in`
  const remedy = `restore the login, or to run without one, stop all nodes and delete ${markerFile} on each`
  throw new ConfigError([{ key: undefined, message: `${fault}; ${remedy}` }])
}

export interface ClusterView {
  readonly image: MetadataImage
  readonly voterIds: readonly number[]
}

interface LoginRequirementOptions {
  /** The node's metadata directory, which exists and is locked. */
  readonly directory: string
  /** False if the settings rule out peers that have only a certificate. */
  readonly canAdmitCertificates: boolean
  readonly platform: Pick<Platform, 'files' | 'timers'>
  readonly logger: Logger
  /** Undefined until the metadata log is open. */
  readonly cluster: () => ClusterView | undefined
}

/**
 * Decides from when on a configured login is required. Release 0.2.0 showed a certificate instead, so a node that
 * upgrades admits certificates until every broker and voter has registered with a login. A new node never does.
 *
 * The step is final and is stored. No claim of a peer, later registration or replay of old metadata reverses it.
 */
export class LoginRequirement {
  readonly #options: LoginRequirementOptions
  #isRequired = true
  #timer: Timer | undefined
  #storing: Promise<void> = Promise.resolve()

  /** Throws `StorageError`, `FileError`. The caller stops the result. */
  static async open(options: LoginRequirementOptions): Promise<LoginRequirement> {
    const { directory, platform, canAdmitCertificates } = options
    const requirement = new LoginRequirement(options)
    if ((await platform.files.stat(join(directory, markerFile))) !== undefined) return requirement
    if (canAdmitCertificates && (await readMetaProperties(platform.files, directory)) !== undefined) {
      requirement.#isRequired = false
      requirement.#poll(0)
    } else await requirement.#store()
    return requirement
  }

  private constructor(options: LoginRequirementOptions) {
    this.#options = options
  }

  get isRequired(): boolean {
    return this.#isRequired
  }

  async stop(): Promise<void> {
    this.#timer?.cancel()
    await this.#storing
  }

  #poll(count: number): void {
    const { cluster, platform, logger } = this.#options
    const view = cluster()
    const waitsFor = view && nodesWithoutLogin(view)
    if (waitsFor?.length === 0) {
      this.#isRequired = true
      this.#storing = this.#store().then(
        () => logger.info({}, 'controller login required from now on'),
        (error: unknown) => logger.error({ error: messageOf(error) }, 'controller login required until the next start'),
      )
      return
    }
    if (waitsFor !== undefined && count % pollsPerWarning === pollsBeforeWarning) {
      const advice = 'upgrade these nodes and give them the login, or unregister them'
      logger.warn({ waitsFor, advice }, 'controller login not required yet: a certificate is enough')
    }
    this.#timer = platform.timers.set(pollMs, () => this.#poll(waitsFor === undefined ? 0 : count + 1))
  }

  async #store(): Promise<void> {
    const { platform, directory } = this.#options
    await replaceFile(platform.files, directory, markerFile, Buffer.from(markerText))
  }
}

/** Ids of the brokers and voters that have not registered with a login. Undefined while no node is known. */
function nodesWithoutLogin({ image: { cluster }, voterIds }: ClusterView): number[] | undefined {
  const controllers = new Map([...cluster.controllers()].map((each) => [each.controllerId as number, each.features]))
  const nodes = [
    ...[...cluster.brokers()].map(({ brokerId, features }) => ({ id: brokerId as number, features })),
    ...voterIds.map((id) => ({ id, features: controllers.get(id) ?? [] })),
  ]
  if (nodes.length === 0) return undefined
  const lacking = nodes.filter(({ features }) => !features.some(({ name }) => name === loginFeature.name))
  return [...new Set(lacking.map(({ id }) => id))].sort((a, b) => a - b)
}
