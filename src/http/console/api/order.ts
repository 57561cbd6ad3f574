// The page imports this file too, so it must need nothing of Node.

export type SortValue = string | number | null | undefined

/** A stable sort. Rows without a value come last in both directions. */
export function sortedBy<Row>(rows: readonly Row[], keyOf: (row: Row) => SortValue, isDescending: boolean): Row[] {
  const sign = isDescending ? -1 : 1
  return rows
    .map((row) => ({ row, key: keyOf(row) ?? null }))
    .sort(({ key: left }, { key: right }) => {
      if (left === right) return 0
      if (left === null || right === null) return left === null ? 1 : -1
      return left < right ? -sign : sign
    })
    .map(({ row }) => row)
}
