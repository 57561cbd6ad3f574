import { BaseSequencer, type TestSpecification } from 'vitest/node'

/**
 * Runs the short unit tests last, so that all workers end together. In a fresh clone vitest orders files by size, and
 * some of the smallest take minutes.
 */
export class UnitTestsLast extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification) => Number(moduleId.includes('/test/unit/'))
    return (await super.sort(files)).toSorted((a, b) => rankOf(a) - rankOf(b))
  }
}
