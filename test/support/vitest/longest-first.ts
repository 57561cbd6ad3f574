import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** The projects in the order in which their files start. vitest reuses a process only for the next file of the same project. */
const order = [
  'long',
  'system',
  'simulation',
  'interop-isolated',
  'integration-isolated',
  'interop-mocking',
  'integration-mocking',
  'interop',
  'integration',
  'quick-isolated',
  'quick-mocking',
  'quick',
]

/**
 * Starts the tiers with the longest files first, so that all workers end together. In a fresh clone
 * vitest orders files by size, and some of the smallest take minutes.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ project, moduleId }: TestSpecification) => {
      if (/\/(package|oracle)\.test\.ts$/.test(moduleId)) return -1 // the longest of all
      // Smoke tests are small files that take seconds, so they start first within their project.
      return order.indexOf(project.name) - (moduleId.includes('/test/smoke/') ? 0.5 : 0)
    }
    return (await super.sort(files)).toSorted((a, b) => rankOf(a) - rankOf(b))
  }
}
