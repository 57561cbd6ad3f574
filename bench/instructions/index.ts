import { execFile } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Context } from '../benchmark.ts'
import { UsageError } from '../flags.ts'
import { terminalTable } from '../report/print.ts'
import { oldBuildOf } from '../rig/against.ts'
import { ownCheckout } from '../rig/machine.ts'
import { countedMessages } from './sizes.ts'

export const view = null

/**
 * V8's optimizing compilers are off, and the young heap is so large that nothing is collected. Otherwise a function that nothing
 * calls can move the count by 17 %.
 */
const steady = [
  ...['--no-warnings', '--predictable', '--hash-seed=1', '--random-seed=1', '--no-opt', '--no-maglev', '--expose-gc'],
  ...['--min-semi-space-size=512', '--max-semi-space-size=512'],
]
const program = join(import.meta.dirname, 'steady-load.ts')
const figures = ['instructions', 'bytes', 'promises'] as const
type Counts = Partial<Record<(typeof figures)[number], number>>

/**
 * instructions: what one message of 200 B costs three nodes and `rookery/client`, with ten callers and with one.
 *
 * A good change of the hot path gains 1 to 3 %, and two real clusters of one build differ by up to 30 %. These counts are steady,
 * also on a busy machine. They are a proxy: they charge for small calls that V8 would inline, and they see no kernel.
 * Instructions and promises include the simulator, which each side takes from its own commit. Bytes are those of the heap that
 * `src/` allocates, sampled. Instructions need valgrind and some minutes, so `--quick` leaves them out.
 */
export async function run({ against, directory, rows = '', quick = false }: Context): Promise<void> {
  const old = against === undefined ? undefined : oldBuildOf({ against, directory })
  const checkouts = [ownCheckout, ...(old ? [old.checkout] : [])].map((each) => realpathSync(each))
  const body: string[][] = []
  for (const callers of [10, 1]) {
    const name = callers === 1 ? '1 caller' : `${callers} callers`
    if (!name.includes(rows)) continue
    const [own, before] = await Promise.all(checkouts.map((each) => countsOf(each, callers, directory, quick)))
    for (const figure of figures.filter((each) => own![each] !== undefined)) {
      const texts = [own!, ...(before ? [before] : [])].map((each) => Math.round(each[figure]!).toLocaleString('en'))
      body.push([name, figure, ...texts, ...(before ? [(own![figure]! / before[figure]!).toFixed(4)] : [])])
    }
  }
  if (body.length === 0) throw new UsageError(`--rows ${rows}: expected "10 callers" or "1 caller"`)
  const head = ['load', 'for a message', 'this checkout', ...(old ? [old.commit, 'ratio'] : [])]
  console.log(terminalTable({ head, body }))
}

async function countsOf(checkout: string, callers: number, directory: string, isQuick: boolean): Promise<Counts> {
  const args = (mode: string) => [...steady, program, checkout, `${callers}`, mode]
  const totals = JSON.parse((await promisify(execFile)(process.execPath, args('allocations'))).stdout)
  const counts = { bytes: totals.bytes / countedMessages, promises: totals.promises / countedMessages }
  if (isQuick) return counts
  const valgrind = ['--tool=callgrind', '--instr-atstart=no', `--callgrind-out-file=${join(directory, 'callgrind.%p')}`]
  const { stderr } = await promisify(execFile)('valgrind', [
    ...valgrind,
    process.execPath,
    ...args('instructions'),
  ]).catch((error: NodeJS.ErrnoException) =>
    Promise.reject(error.code === 'ENOENT' ? new UsageError('Install valgrind, or pass --quick') : error),
  )
  const total = Number(/Collected : (\d+)/.exec(stderr)?.[1])
  if (!(total > 0)) throw new Error(`Valgrind has counted nothing:\n${stderr}`)
  return { ...counts, instructions: total / countedMessages }
}
