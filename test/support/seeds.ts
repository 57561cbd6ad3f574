/**
 * The seeds of a test's series. They begin at 1, so that `.ci/run` is repeatable. The search of `npm run test:long` runs every
 * test file that imports this one with a `ROOKERY_FIRST_SEED` that no earlier run had. Its check sets that variable to 1.
 */

export const firstSeed = Number(process.env.ROOKERY_FIRST_SEED ?? 1)
if (!Number.isSafeInteger(firstSeed)) {
  throw new Error(`ROOKERY_FIRST_SEED=${process.env.ROOKERY_FIRST_SEED}: expected a whole number`)
}

/** The length of a series: `few` in `npm test` and `.ci/run`, and `many` when `ROOKERY_FIRST_SEED` is set. */
export function seriesLength<T>(few: T, many: T): T {
  return process.env.ROOKERY_FIRST_SEED === undefined ? few : many
}

/** `count` seeds in a row. A test that splits its series gives each part another `group`. */
export function seedsOf(count: number, group = 0): number[] {
  return Array.from({ length: count }, (_, index) => firstSeed + group * count + index)
}
