import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { UsageError } from '../flags.ts'

const periodUs = 100_000
const isVersion1 = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us')

/** A cgroup for each node, with a limit such as Kubernetes sets. The groups are removed when this process exits. */
export class CpuLimits {
  readonly #groups: readonly string[]

  constructor(count: number, millicores: number) {
    const parent = isVersion1 ? '/sys/fs/cgroup/cpu' : '/sys/fs/cgroup'
    this.#groups = Array.from({ length: count }, (_, index) => join(parent, `rookery-bench-${process.pid}-${index}`))
    try {
      for (const group of this.#groups) {
        mkdirSync(group)
        // Before the nodes are killed, because a process that is ending can't leave its group.
        process.prependOnceListener('exit', () => remove(group))
        writeFileSync(join(group, isVersion1 ? 'cpu.cfs_quota_us' : 'cpu.max'), String((millicores * periodUs) / 1000))
      }
    } catch (cause) {
      throw new UsageError(`--cpu-limit needs Linux, root and the cpu controller: ${(cause as Error).message}`, {
        cause,
      })
    }
  }

  apply(pids: readonly number[]): void {
    for (const [index, pid] of pids.entries()) writeFileSync(join(this.#groups[index]!, 'cgroup.procs'), String(pid))
  }
}

function remove(group: string): void {
  const pids = readFileSync(join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? []
  for (const pid of pids) writeFileSync(join(dirname(group), 'cgroup.procs'), pid)
  rmdirSync(group)
}
