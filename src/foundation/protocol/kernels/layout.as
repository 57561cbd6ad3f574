/** The module's memory. It never grows, and pages that stay untouched cost nothing. */

/** Sixteen tables of 256 CRCs. */
export const tablesAt: usize = 0
/** A kernel's further results. */
export const resultAt: usize = 16 * 1024
/** The remainder of the CRC's second division. */
export const lastRestAt: usize = 17 * 1024
/** The remainder of the first division. The KiB before it stays zero. */
export const firstRestAt: usize = 20 * 1024
/** The caller's copy of the input. The 4 KiB before it stay zero, and the 4 KiB after it may be overwritten. */
export const inputAt: usize = 28 * 1024
export const inputBytes: usize = 32 * 1024
/** All from here on belongs to lz4-block.ts. */
export const lz4At: usize = 128 * 1024
