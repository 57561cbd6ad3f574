import { readdir, readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import type { Cluster } from '../../client/engine/index.ts'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import { lockHolderOf } from '../log-files/partition-directory.ts'
import { roomFinding } from './cluster-checks.ts'
import { type DoctorFinding, ok, warn } from './finding.ts'

/** A lower limit is too small, since every open partition and connection needs file descriptors. */
const fewOpenFiles = 4096

/** The log directories that a configuration file names. Throws `ConfigError` for one that can't be read or used. */
export async function configuredDirectories(file: string): Promise<readonly string[]> {
  const { parseConfig } = await import('../../foundation/config/index.ts')
  const { configInputOf } = await import('../local-files/settings-files.ts')
  const { enterNodeDirectory } = await import('../local-files/stopped-node-config.ts')
  const [input, here] = [configInputOf(file), process.cwd()]
  enterNodeDirectory(input)
  try {
    const { logDirs } = parseConfig(input)
    return process.cwd() === here ? logDirs : logDirs.map((path) => resolve(path))
  } finally {
    // The other options have paths too.
    if (process.cwd() !== here) process.chdir(here)
  }
}

/** Checks the processes that hold the brokers' directories, if those are on this machine. */
export async function checkLocal(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  const directories = new Set<string>()
  for (const id of cluster.addresses.keys()) {
    const connection = await cluster.broker(id).catch(() => undefined)
    if (connection?.serves(apis.DescribeLogDirs) !== true) continue
    const { results } = await connection.call(apis.DescribeLogDirs, { topics: [] })
    for (const { logDir } of results) if ((await lockHolderOf(logDir)) !== undefined) directories.add(logDir)
  }
  return await checkProcesses([...directories])
}

/** Checks the free space of directories, and the processes that hold them. */
export async function checkDirectories(directories: readonly string[]): Promise<readonly DoctorFinding[]> {
  const { files } = createRealPlatform()
  const findings: DoctorFinding[] = []
  for (const directory of directories) {
    try {
      const { freeBytes, totalBytes } = await files.space(directory)
      findings.push(roomFinding(directory, freeBytes, totalBytes))
    } catch {
      findings.push(
        warn(
          'disk',
          `There is no directory ${directory}`,
          'The broker creates it at first start, if this user has permission',
        ),
      )
    }
  }
  return [...findings, ...(await checkProcesses(directories))]
}

/** How many files the processes that hold these directories may open, and have open. */
async function checkProcesses(directories: readonly string[]): Promise<readonly DoctorFinding[]> {
  const findings: DoctorFinding[] = []
  const seen = new Set<string>()
  for (const directory of directories) {
    const holder = (await lockHolderOf(directory))?.replace('process ', '')
    if (holder === undefined || seen.has(holder)) continue
    seen.add(holder)
    const limits = await readFile(`/proc/${holder}/limits`, 'utf8').catch(() => '')
    const limit = /^Max open files\s+(\d+|unlimited)/m.exec(limits)?.[1]
    if (limit === undefined) continue // not Linux, or gone
    const open = await readdir(`/proc/${holder}/fd`).catch(() => undefined)
    findings.push(
      openFilesFinding(holder, limit === 'unlimited' ? Number.POSITIVE_INFINITY : Number(limit), open?.length),
    )
  }
  return findings
}

/** `open`: undefined when this user may not know. */
function openFilesFinding(pid: string, limit: number, open: number | undefined): DoctorFinding {
  const has = open === undefined ? '' : ` and has ${open} open`
  const message = `The broker (process ${pid}) may open ${limit === Number.POSITIVE_INFINITY ? 'any number of' : limit} files${has}`
  const advice = 'Raise the limit before it starts: ulimit -n 65536, or LimitNOFILE of systemd'
  const isNear = open !== undefined && open > limit * 0.8
  return limit < fewOpenFiles || isNear ? warn('files', message, advice) : ok('files', message)
}
