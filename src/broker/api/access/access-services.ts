import { Authorizer, ClientQuotas, DenialLog, MutationQuotas } from '../../../control-plane/security/index.ts'
import { type RateCounters, type RateWindows, SampledRates } from '../../../foundation/base/index.ts'
import { type ParsedConfig, quotaWindowsOf, superUsersOf } from '../../../foundation/config/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'

export interface AccessServices {
  /** Undefined without `authorizer.class.name`. */
  readonly authorizer: Authorizer | undefined
  readonly quotas: Readonly<Record<'produce' | 'fetch' | 'request', ClientQuotas>> & {
    readonly mutation: MutationQuotas
  }
}

export function createAccessServices(
  { values }: ParsedConfig,
  clock: Clock,
  log: Logger,
  metrics: Metrics,
  countersFor: (name: string, windows: RateWindows) => RateCounters = (_name, windows) => new SampledRates(windows),
): AccessServices {
  const windows = quotaWindowsOf(values)
  const createCounters = (name: string) => countersFor(name, windows)
  const quotas = {
    produce: new ClientQuotas('produce', windows, createCounters, metrics),
    fetch: new ClientQuotas('fetch', windows, createCounters, metrics),
    request: new ClientQuotas('request', windows, createCounters, metrics),
    mutation: new MutationQuotas(
      { count: values.controllerQuotaWindowNum, sizeMs: values.controllerQuotaWindowSizeSeconds * 1000 },
      metrics,
    ),
  }
  if (values.authorizerClassName === '') return { authorizer: undefined, quotas }
  const authorizer = new Authorizer({
    superUsers: new Set(superUsersOf(values)),
    allowsWithoutAcl: values.allowEveryoneIfNoAclFound,
    denials: new DenialLog(log, clock, metrics),
  })
  return { authorizer, quotas }
}
