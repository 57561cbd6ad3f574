import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { maxStolenShare, meterStolenTime } from '../../src/foundation/platform/index.ts'

/** A run is not stored if other processes used more than this share of all cores. */
const maxShare = 0.05
export const companyFigure = '% CPU of other programs'
export const tickMs = 10
const kernelThreadFlag = 0x20_0000

/**
 * Starts to measure the processor time of other programs. The returned function gives their share of all cores since then.
 * It gives undefined without /proc. Processes in other containers are not seen.
 * The host of a virtual machine runs programs too. Its share is added if it exceeds `maxStolenShare`.
 */
export function meterCompany(): () => number | undefined {
  if (!existsSync('/proc/self/stat')) return () => undefined
  const ticks = () => foreignTicks(statLines('/proc'), process.pid)
  const [ticksBefore, startMs] = [ticks(), performance.now()]
  const stolenShare = meterStolenTime()
  return () => {
    const stolen = stolenShare()
    const foreign = (Math.max(0, ticks() - ticksBefore) * tickMs) / ((performance.now() - startMs) * cpus().length)
    return stolen > maxStolenShare ? foreign + stolen : foreign
  }
}

/** Other programs kept using the processor. */
export class CompanyError extends Error {
  override readonly name = 'CompanyError'
}

const maxAttempts = 5

/**
 * Adds the share of other programs to the figures of `run`. With `needsQuiet` it repeats a run that had company, and
 * throws `CompanyError` if that goes on.
 */
export async function withoutCompany(
  run: () => Promise<Readonly<Record<string, number>>>,
  needsQuiet: boolean,
  afterEach?: () => Promise<void>,
): Promise<Record<string, number>> {
  for (let attempt = 1; ; attempt++) {
    const company = meterCompany()
    const figures = await run()
    const share = company()
    await afterEach?.()
    if (share === undefined) return figures
    if (!needsQuiet || !hadCompany(share)) return { ...figures, [companyFigure]: share * 100 }
    if (attempt === maxAttempts) throw new CompanyError(companyText(share))
    console.log(`  repeating a run: ${companyText(share)}`)
  }
}

export function hadCompany(share: number | undefined): boolean {
  return share !== undefined && share > maxShare
}

export function companyText(share: number | undefined): string {
  if (share === undefined) return 'the processor time of other programs could not be measured'
  const text = `other programs or this machine's host used ${Math.round(share * 100)} % of the processor`
  return hadCompany(share) ? `${text}, and at most ${maxShare * 100} % is allowed` : text
}

/**
 * Adds up the processor time in lines of /proc/PID/stat, except for `ownPid`, its descendants and kernel threads.
 * Kernel threads do the brokers' disk work. A process that has ended still counts, in the children's time of its parent.
 */
export function foreignTicks(lines: readonly string[], ownPid: number): number {
  const processes = new Map(lines.map(parseStat).map((stat) => [stat.pid, stat]))
  const isOwn = (pid: number): boolean => pid === ownPid || (processes.has(pid) && isOwn(processes.get(pid)!.parent))
  let total = 0
  for (const { pid, flags, ticks, childTicks } of processes.values()) {
    if ((flags & kernelThreadFlag) === 0 && !isOwn(pid)) total += ticks + childTicks
  }
  return total
}

/** The stat file of each process in /proc, or of each thread in /proc/PID/task. */
export function statLines(directory: string): string[] {
  return readdirSync(directory)
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => {
      try {
        return readFileSync(`${directory}/${name}/stat`, 'latin1')
      } catch {
        return [] // It has just ended.
      }
    })
}

/** Reads a line of a stat file. The fields are numbered as in proc(5). The second one, the name, may hold blanks and brackets. */
export function parseStat(line: string) {
  const rest = line.slice(line.lastIndexOf(')') + 2).split(' ')
  const field = (number: number) => Number(rest[number - 3])
  return {
    pid: Number.parseInt(line, 10),
    parent: field(4),
    flags: field(9),
    ticks: field(14) + field(15),
    childTicks: field(16) + field(17),
  }
}
