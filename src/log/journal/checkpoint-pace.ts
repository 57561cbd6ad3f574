/** A file takes commits until it is this full. The quarter above its limit leaves time to switch files. */
export const maxFilledPart = 1.25
/** A checkpoint is most urgent when the other file has filled this much further than the checkpoint has come. */
export const maxLag = 0.4
/** A checkpoint that ends while the other file is less full than this was more urgent than it had to be. */
const earlyFilledPart = 0.6

/**
 * The urgency of a journal's checkpoints. A checkpoint must end before the other file is full. So it keeps pace with that
 * file, and producers slow down evenly. `filledPart` is the size of the other file, as a part of its limit.
 *
 * Near the disk's cap, a checkpoint that begins slowly can't catch up, because each late sync also writes the log's newer
 * bytes. The journal then overflows, and the disk idles during the next checkpoint, whose work the logs have done. So after
 * an overflow, checkpoints are urgent from their start. Each one that ends early lowers that urgency in proportion.
 */
export class CheckpointPace {
  #leastLag = 0
  #hasOverflowed = false

  lagAt(filledPart: number, donePart: number): number {
    return filledPart >= 1 ? maxLag : Math.max(this.#leastLag, filledPart - donePart)
  }

  noteEnd(filledPart: number): void {
    // During an overflow the logs have synced themselves, so an early end of the next checkpoint proves nothing.
    if (!this.#hasOverflowed) this.#leastLag *= Math.min(1, filledPart / earlyFilledPart)
    this.#hasOverflowed = filledPart >= maxFilledPart
    if (this.#hasOverflowed) this.#leastLag = maxLag
  }
}
