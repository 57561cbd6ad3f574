/** Limits of the journal. Tests lower them; sizes are in bytes. */
export interface JournalLimits {
  /** A file is checkpointed when it holds this much for each of its logs, but between the next two limits. */
  readonly bytesPerLog: number
  readonly minFileBytes: number
  readonly maxFileBytes: number
  /** The journal is used only while the disk has this much free space, so that the bytes behind always fit. */
  readonly minFreeBytes: number
  /** From this many new bytes on, a log may sync its own segment. From eight times as many it always does. */
  readonly directSyncBytes: number
  /** The same for a log that needs no sync, and so writes its own segment. */
  readonly directWriteBytes: number
}

const mebibyte = 1024 * 1024

export const defaultJournalLimits: JournalLimits = {
  bytesPerLog: 2 * mebibyte,
  minFileBytes: 4 * mebibyte,
  maxFileBytes: 128 * mebibyte,
  minFreeBytes: 1024 * mebibyte,
  directSyncBytes: 64 * 1024,
  directWriteBytes: 8 * 1024,
}
