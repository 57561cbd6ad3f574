import { readFileSync } from 'node:fs'

/** The time of all cores since the machine started, in ticks of the kernel. */
interface ProcessorTicks {
  readonly all: number
  /** Waiting for a disk is idle time. */
  readonly idle: number
  /** This virtual machine had work, and its host ran something else. */
  readonly stolen: number
}

/** A measurement is distorted if the host took more than this share of all cores. A load with many syncs causes 6 % by itself. */
export const maxStolenShare = 0.1

/** All are 0 on a system without /proc/stat. */
export function processorTicks(path = '/proc/stat'): ProcessorTicks {
  try {
    const ticks = readFileSync(path, 'latin1').split(/\s+/, 9).slice(1).map(Number)
    return { all: ticks.reduce((sum, each) => sum + each), idle: ticks[3]! + ticks[4]!, stolen: ticks[7]! }
  } catch {
    return { all: 0, idle: 0, stolen: 0 }
  }
}

/** The returned function gives the share of all cores that the host has taken since this call. */
export function meterStolenTime(path?: string): () => number {
  const before = processorTicks(path)
  return () => {
    const { all, stolen } = processorTicks(path)
    return all > before.all ? (stolen - before.stolen) / (all - before.all) : 0
  }
}
