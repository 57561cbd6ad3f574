import { createRequire } from 'node:module'

/** The version of this package. Empty where a bundler has moved the code away from its package.json. */
export function releaseVersion(): string {
  // The package's root is four directories above this source, and two above a chunk of the build.
  const path = `${import.meta.url.endsWith('.ts') ? '../../' : ''}../../package.json`
  try {
    const { name, version } = createRequire(import.meta.url)(path) as { name: string; version: string }
    return name === 'rookery' ? version : ''
  } catch {
    return ''
  }
}
