import type { Files, Platform } from '../../../../src/foundation/platform/index.ts'
import { type LogManager, type LogManagerOptions, openLogManager } from '../../../../src/storage/log/index.ts'

/** `target` with some of its methods replaced; the others run on `target` itself, private fields included. */
export function overriding<T extends object>(target: T, overrides: Partial<T>): T {
  const bound = new Map<PropertyKey, unknown>()
  return new Proxy(target, {
    get(_, property) {
      const override = Reflect.get(overrides, property)
      if (override !== undefined) return override
      const known = bound.get(property)
      if (known !== undefined) return known
      const value: unknown = Reflect.get(target, property, target)
      if (typeof value !== 'function') return value
      const method: unknown = value.bind(target)
      bound.set(property, method)
      return method
    },
  })
}

/** A `wrapPlatform` that replaces some calls to the file system. */
export function withFiles(overrides: (files: Files) => Partial<Files>) {
  return (platform: Platform): Platform => ({
    ...platform,
    files: overriding(platform.files, overrides(platform.files)),
  })
}

/** An `openLogs` that replaces some calls to the log manager. */
export function withLogs(overrides: (logs: LogManager) => Partial<LogManager>) {
  return (options: LogManagerOptions) => openLogManager(options).then((logs) => overriding(logs, overrides(logs)))
}
