import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'

/** Runs a program to its end, and resolves with its output. */
export async function run(program: string, ...args: readonly (string | number)[]): Promise<string> {
  return (await promisify(execFile)(program, args.map(String))).stdout.trim()
}

/** The arguments of `setpriv` that make the kernel kill a program when this process ends. */
export const endsWithParent: readonly string[] = ['--pdeathsig', 'KILL']

/** A running volume.c or line.c. Both take their settings as lines of input, and end with that input. */
export class Emulator implements AsyncDisposable {
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>

  static async start(program: string, args: readonly string[], settings: readonly number[]): Promise<Emulator> {
    const emulator = new Emulator(spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] }))
    await emulator.setAndWait(settings)
    return emulator
  }

  private constructor(child: ChildProcess) {
    this.#child = child
    this.#ended = once(child, 'exit')
  }

  set(settings: readonly number[]): void {
    this.#child.stdin!.write(`${settings.join(' ')}\n`)
  }

  /** For settings that the program confirms with a line of output. */
  async setAndWait(settings: readonly number[]): Promise<void> {
    this.set(settings)
    const confirmed = once(this.#child.stdout!, 'data').then(() => true)
    if (await Promise.race([confirmed, this.#ended.then(() => false)])) return
    throw new Error(`${this.#child.spawnfile} has ended`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.stdin!.end()
    await this.#ended
  }
}
