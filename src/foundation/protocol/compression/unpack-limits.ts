/** The broker holds no unpacked batch beyond this size. Validation, compaction and loading must agree on it. */
export const maxUnpackedBytes = 64 * 1024 * 1024

/**
 * The limit for commands and tests that read records. It is higher because most topics take batches of any unpacked
 * size.
 */
export const maxConsumedBatchBytes = 256 * 1024 * 1024

/** A worker's task gives up at this unpacked size, and runs again as a long task. Only then is the size known to be large. */
export const maxShortBytes = 16 * 1024 * 1024
