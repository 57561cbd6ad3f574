import { isIP } from 'node:net'
import type { experimental } from '@grpc/grpc-js'
import { realResolver } from '../../foundation/platform/index.ts'

const scheme = 'rookery'

/** The target of a channel to `host:port`. gRPC's own resolver would begin a new look-up for each channel, and wait for it. */
export function resolvedTarget(address: string): string {
  return `${scheme}:${address}`
}

/** Makes gRPC look up the names of `resolvedTarget` with the platform's `Resolver`. */
export function registerResolver(grpc: typeof import('@grpc/grpc-js')): void {
  const { splitHostPort, statusOrFromError, statusOrFromValue } = grpc.experimental
  class PlatformResolver implements experimental.Resolver {
    readonly #target: experimental.GrpcUri
    readonly #listener: experimental.ResolverListener
    /** Set while a look-up is under way. */
    #attempt: object | undefined
    #reported: string | undefined

    constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener) {
      this.#target = target
      this.#listener = listener
    }

    static getDefaultAuthority(target: experimental.GrpcUri): string {
      return target.path
    }

    updateResolution(): void {
      if (this.#attempt !== undefined) return
      const attempt = {}
      this.#attempt = attempt
      const { host, port = 0 } = splitHostPort(this.#target.path)!
      const found =
        isIP(host) === 0 ? realResolver.resolve(host) : Promise.resolve({ addresses: [host], systemCode: '' })
      void found.then(({ addresses, systemCode }) => {
        if (this.#attempt !== attempt) return
        this.#attempt = undefined
        // gRPC asks again after each report to a channel that cannot connect, so an unchanged one would make a busy loop.
        if (addresses.length > 0 && this.#reported === addresses.join()) return
        this.#reported = addresses.join()
        const endpoints = addresses.map((address) => ({ addresses: [{ host: address, port }] }))
        const failure = {
          code: grpc.status.UNAVAILABLE,
          details: `The name ${host} cannot be resolved (${systemCode})`,
        }
        this.#listener(addresses.length > 0 ? statusOrFromValue(endpoints) : statusOrFromError(failure), {}, null, '')
      })
    }

    destroy(): void {
      this.#attempt = undefined
      this.#reported = undefined
    }
  }
  grpc.experimental.registerResolver(scheme, PlatformResolver)
}
