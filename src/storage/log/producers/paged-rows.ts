const pageShift = 8
const rowsPerPage = 1 << pageShift

/** Rows to read. `field` is a position within a row. */
export class ReadonlyRows {
  protected readonly rowBytes: number
  protected pages: DataView[]

  constructor(rowBytes: number, pages: DataView[] = []) {
    this.rowBytes = rowBytes
    this.pages = pages
  }

  int(row: number, field: number): number {
    return this.pages[row >>> pageShift]!.getInt32(this.positionOf(row) + field, true)
  }

  float(row: number, field: number): number {
    return this.pages[row >>> pageShift]!.getFloat64(this.positionOf(row) + field, true)
  }

  positionOf(row: number): number {
    return (row & (rowsPerPage - 1)) * this.rowBytes
  }
}

/**
 * A list of rows of numbers, in buffers that the garbage collector need not visit. It grows and shrinks by a page at a
 * time, so no operation takes longer with more rows. A single page is only as large as needed.
 */
export class PagedRows extends ReadonlyRows {
  #count = 0
  /** By page: true if a result of `freeze` has it too. */
  #isShared: boolean[] | undefined

  get count(): number {
    return this.#count
  }

  setInt(row: number, field: number, value: number): void {
    this.writablePage(row).setInt32(this.positionOf(row) + field, value, true)
  }

  setFloat(row: number, field: number, value: number): void {
    this.writablePage(row).setFloat64(this.positionOf(row) + field, value, true)
  }

  /** As `setInt`, for a field that nobody reads in frozen rows. It saves the copy of a shared page. */
  setLink(row: number, field: number, value: number): void {
    this.pages[row >>> pageShift]!.setInt32(this.positionOf(row) + field, value, true)
  }

  /** Copies the first `sizeBytes` of a row, a multiple of 4. */
  copy(from: number, to: number, sizeBytes: number): void {
    for (let field = 0; field < sizeBytes; field += 4) this.setInt(to, field, this.int(from, field))
  }

  /** Adds a row with undefined content, and returns its number. */
  push(): number {
    const row = this.#count++
    const index = row >>> pageShift
    if (this.positionOf(row) >= (this.pages[index]?.byteLength ?? 0))
      this.#replacePage(index, index > 0 ? rowsPerPage : Math.min(rowsPerPage, Math.floor(1.5 * row) + 1))
    return row
  }

  /** Removes the last row. */
  pop(): void {
    const count = --this.#count
    const { pages } = this
    // Some room stays, so that a count that wavers allocates nothing.
    if (pages.length > 1 && count <= (pages.length - 1.25) * rowsPerPage) pages.pop()
    else if (pages.length === 1 && (3 * count + 4) * this.rowBytes < pages[0]!.byteLength)
      this.#replacePage(0, count + 1)
  }

  /** The rows as they are now. They share each page with this list until it changes that page. */
  freeze(): ReadonlyRows {
    this.#isShared = this.pages.map(() => true)
    return new ReadonlyRows(this.rowBytes, this.pages.slice())
  }

  /** The page of a row, for several changes at `positionOf` the row. It is valid until the next `push`, `pop` or `freeze`. */
  writablePage(row: number): DataView {
    const index = row >>> pageShift
    if (this.#isShared?.[index] === true) this.#replacePage(index, this.pages[index]!.byteLength / this.rowBytes)
    return this.pages[index]!
  }

  #replacePage(index: number, rowCount: number): void {
    const bytes = new Uint8Array(new ArrayBuffer(rowCount * this.rowBytes))
    const old = this.pages[index]
    if (old !== undefined) bytes.set(new Uint8Array(old.buffer, 0, Math.min(old.byteLength, bytes.length)))
    const page = new DataView(bytes.buffer)
    // An array that grows by assignment reserves 16 more elements, and most lists have one page.
    if (this.pages.length === 0) this.pages = [page]
    else this.pages[index] = page
    if (this.#isShared?.[index] === true) this.#isShared[index] = false
  }
}
