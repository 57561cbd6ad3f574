/**
 * A directory's lock has two parts. The lock itself is the kernel's, so it holds across containers and ends with its
 * process. Node has no call for such a lock, but LevelDB takes one: `.rookery-lock/` is an empty database that is kept
 * open. It is never removed, because two processes could then lock different files of the same name.
 *
 * The file `.lock` names the holder, for messages and for a file system without locks. If another program
 * has an entry of that name, it stays, and the holder goes unnamed.
 */
import { readFileSync } from 'node:fs'
import { lstat, readdir, readFile, realpath, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DirectoryLockedError, FileError, systemCodeOf } from '../../errors.ts'
import type { DirectoryLock } from '../../ports.ts'
import { fillWithRandomBytes } from '../random-bytes.ts'
import { retryingWhileBusy } from './busy-files.ts'
import { fileErrorOfLevel, loadLevel } from './level.ts'
import { guardPaths, watchLockedPath } from './locked-paths.ts'

interface Holder {
  readonly pid: number
  /** Clock ticks from boot to the start of the process; empty where the system doesn't tell. Detects PID reuse. */
  readonly startTime: string
  /** Changes with each boot; empty where the system doesn't tell. */
  readonly bootId: string
  /** `startedAtMs` of the holder. Releases up to 0.4.0 don't write it. */
  readonly startedAtMs: number | undefined
  /** Different for each lock ever taken. */
  readonly token: string
}

const lockName = '.lock'
const databaseName = '.rookery-lock'
/** A holder in the making. */
const draftName = /^\.lock\.[0-9a-f]+$/
/** LevelDB's files, except `LOCK`. */
const levelFileName = /^(?:CURRENT|LOG|LOG\.old|MANIFEST-\d+|\d+\.(?:log|ldb|sst|dbtmp))$/

/** The start of this process on the system's monotonic clock, the same on all its threads. Tells it from an earlier one with its pid. */
const startedAtMs = Math.round(Number(process.hrtime.bigint()) / 1e6 - process.uptime() * 1000)
const startToleranceMs = 1000

/** Directories locked by this process, by real path. In the process, not in the platform: two platforms share the disk. */
const lockedHere = new Set<string>()

export async function lockDirectory(path: string): Promise<DirectoryLock> {
  const directory = await attempt(path, () => realpath(path))
  if (lockedHere.has(directory)) throw new DirectoryLockedError(path, process.pid, true)
  lockedHere.add(directory)
  let database: { close(): Promise<void> } | undefined
  let isNamed = false
  let endGuard: (() => void) | undefined
  const unlock = async () => {
    endGuard?.()
    await database?.close()
    lockedHere.delete(directory)
  }
  try {
    // First, because another thread's attempt on the database would drop the kernel's lock for the whole process.
    const holderPid = await directoryLockHolder(path)
    if (holderPid !== undefined) throw new DirectoryLockedError(path, holderPid, holderPid === process.pid)
    endGuard = await attempt(path, async () => guardPaths(path))
    database = await lockInKernel(path, join(directory, databaseName))
    isNamed = await attempt(path, () => writeHolder(directory))
  } catch (error) {
    await unlock()
    throw error
  }
  let released: Promise<void> | undefined
  const check = () => watchLockedPath(path)
  const removeHolder = async () => {
    const isInPlace = await check().then(
      () => true,
      () => false,
    )
    if (isNamed && isInPlace) await retryingWhileBusy(() => rm(join(directory, lockName), { force: true }))
  }
  return { check, release: () => (released ??= attempt(path, () => removeHolder().finally(unlock))) }
}

/** Undefined on a file system without locks. There `.lock` is the only guard. */
async function lockInKernel(path: string, location: string) {
  const Level = await loadLevel()
  for (let isReset = false; ; isReset = true) {
    const database = new Level(location)
    try {
      await database.open()
      return database
    } catch (error) {
      const cause = (error as Error).cause ?? error
      const failure = fileErrorOfLevel(cause, 'lock', path)
      if (failure?.systemCode === 'ENOLCK') return undefined
      if (systemCodeOf(cause) === 'LEVEL_LOCKED') throw new DirectoryLockedError(path, -1, false)
      if (failure !== undefined || isReset) throw failure ?? new FileError('lock', path, systemCodeOf(cause), { cause })
      // A power loss or a backup left the database incomplete.
      await attempt(path, () => removeFiles(location, (name) => levelFileName.test(name)))
    }
  }
}

/** The process that holds the lock of a directory at the moment; undefined when none does. */
export async function directoryLockHolder(path: string): Promise<number | undefined> {
  const holder = await attempt(path, () => readHolder(join(path, lockName)))
  if (typeof holder !== 'object' || !isAlive(holder)) return undefined
  // Without /proc, as on macOS and Windows, the process may only have got a dead holder's pid.
  return holder.startTime !== '' || (await isStillHeld(path, holder)) ? holder.pid : undefined
}

/** Asks the kernel. True if it can't tell. */
async function isStillHeld(path: string, holder: Holder): Promise<boolean> {
  // The attempt would drop the lock of another thread.
  if (holder.pid === process.pid) return Math.abs((holder.startedAtMs ?? startedAtMs) - startedAtMs) < startToleranceMs
  const location = join(path, databaseName)
  if ((await lstat(location).catch(() => undefined)) === undefined) return true
  const database = await lockInKernel(path, location).catch(() => undefined)
  await database?.close()
  return database === undefined
}

/** Returns false, and writes nothing, if `.lock` is another program's. */
async function writeHolder(directory: string): Promise<boolean> {
  if (await isForeign(join(directory, lockName))) return false
  const token = Buffer.alloc(9)
  fillWithRandomBytes(token)
  const { pid } = process
  const holder: Holder = {
    pid,
    startTime: statusOf(pid).startTime,
    startedAtMs,
    bootId: bootId(),
    token: token.toString('hex'),
  }
  const draft = join(directory, `${lockName}.${holder.token}`)
  try {
    await writeFile(draft, JSON.stringify(holder))
    await retryingWhileBusy(() => rename(draft, join(directory, lockName)))
  } finally {
    await removeFiles(directory, async (name) => draftName.test(name) && !(await isForeign(join(directory, name))))
  }
  return true
}

/** True if `path` exists and is no holder file. A power loss may leave a holder file cut short or filled with zeros. */
async function isForeign(path: string): Promise<boolean> {
  const stat = await lstat(path).catch(() => undefined)
  if (stat === undefined) return false
  if (!stat.isFile() || stat.size > 4096) return true
  const text = (await readFile(path, 'latin1')).split('\0')[0]!
  return !'{"pid":'.startsWith(text.slice(0, 7))
}

async function removeFiles(directory: string, isOwn: (name: string) => boolean | Promise<boolean>): Promise<void> {
  for (const name of await readdir(directory))
    if (await isOwn(name)) await retryingWhileBusy(() => rm(join(directory, name), { force: true }))
}

async function readHolder(path: string): Promise<Holder | 'missing' | 'unreadable'> {
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return 'missing'
    if (await isForeign(path)) return 'unreadable'
    throw error
  }
  try {
    const { pid, startTime, startedAtMs, bootId, token } = JSON.parse(text) as Record<string, unknown>
    const isWhole =
      Number.isSafeInteger(pid) &&
      typeof startTime === 'string' &&
      typeof bootId === 'string' &&
      typeof token === 'string' &&
      /^[0-9a-f]+$/.test(token)
    return isWhole
      ? {
          pid: pid as number,
          startTime,
          startedAtMs: typeof startedAtMs === 'number' ? startedAtMs : undefined,
          bootId,
          token,
        }
      : 'unreadable'
  } catch {
    return 'unreadable' // not JSON: cut short by a loss of power, or not ours
  }
}

function isAlive(holder: Holder): boolean {
  const thisBoot = bootId()
  if (holder.bootId !== '' && thisBoot !== '' && holder.bootId !== thisBoot) return false
  if (holder.pid <= 0) return false
  try {
    process.kill(holder.pid, 0)
  } catch (error) {
    if (systemCodeOf(error) === 'ESRCH') return false // EPERM: alive, of another user
  }
  const { isZombie, startTime } = statusOf(holder.pid)
  return !isZombie && (holder.startTime === '' || startTime === '' || startTime === holder.startTime)
}

/** From /proc/<pid>/stat. A zombie has ended, and keeps its pid until its parent waits for it. */
function statusOf(pid: number): { readonly isZombie: boolean; readonly startTime: string } {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
    // Field 2 is the program's name in parentheses and may hold spaces. Fields 3, 20 and 22 are counted from its end.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const [state, threadCount, startTime = ''] = [fields[0], fields[17], fields[19]]
    // The state is that of the main thread. Other threads may still be finishing their writes.
    return { isZombie: state === 'Z' && threadCount === '1', startTime }
  } catch {
    return { isZombie: false, startTime: '' } // no /proc, or the process just ended
  }
}

function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
  } catch {
    return '' // not Linux
  }
}

async function attempt<T>(directory: string, body: () => Promise<T>): Promise<T> {
  try {
    return await body()
  } catch (error) {
    throw new FileError('lock', directory, systemCodeOf(error), { cause: error })
  }
}
