import { spawn } from 'node:child_process'
import { on, once } from 'node:events'
import { existsSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Worker } from 'node:worker_threads'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { createRealPlatform } from '../../../../../../src/foundation/platform/index.ts'
import { until } from '../../../../../support/condition.ts'

const { files } = createRealPlatform()
const holderProgram = fileURLToPath(new URL('./lock-holder.ts', import.meta.url))
const contenderProgram = fileURLToPath(new URL('./lock-contender.ts', import.meta.url))
let folder: string

beforeEach(async () => {
  folder = await files.makeTemporaryDirectory('rookery-lock-')
})

afterEach(() => files.removeTree(folder))

/** The database that carries the kernel's lock always stays. */
const leftovers = async () => (await files.list(folder))?.filter(({ name }) => name !== '.rookery-lock')

test('a folder that a living process holds is refused with its pid, and is free once it is killed', async () => {
  const holder = spawn(process.execPath, [holderProgram, folder], { stdio: ['ignore', 'pipe', 'inherit'] })
  await once(holder.stdout, 'data')
  await expect(files.lockDirectory(folder)).rejects.toMatchObject({ holderPid: holder.pid, path: folder })
  await expect(files.lockDirectory(folder)).rejects.toThrow(
    `Directory ${folder} is in use by process ${holder.pid}: stop that one first, or use another directory`,
  )
  holder.kill('SIGKILL')
  await once(holder, 'exit')
  const lock = await files.lockDirectory(folder)
  expect(JSON.parse(readFileSync(join(folder, '.lock'), 'utf8')).pid).toBe(process.pid)
  await lock.release()
  expect(await leftovers()).toEqual([])
})

test.runIf(process.platform === 'linux')('a killed holder that is still a zombie does not hold a lock', async () => {
  // Like the first process of some containers, `sleep` never waits for its children.
  const script = '"$@" & exec sleep 600'
  const parent = spawn('sh', ['-c', script, 'sh', process.execPath, holderProgram, folder])
  onTestFinished(() => void parent.kill('SIGKILL'))
  await once(parent.stdout, 'data')
  const { pid } = JSON.parse(readFileSync(join(folder, '.lock'), 'utf8'))
  process.kill(pid, 'SIGKILL')
  await until(() => /^State:\sZ.*^Threads:\s1$/ms.test(readFileSync(`/proc/${pid}/status`, 'latin1')), 'it is a zombie')
  await (await files.lockDirectory(folder)).release()
  expect(await leftovers()).toEqual([])
})

test('a pid that another process has now does not hold a lock', async () => {
  const held = join(folder, 'held')
  await files.makeDirectory(held)
  const holder = spawn(process.execPath, [holderProgram, held], { stdio: ['ignore', 'pipe', 'inherit'] })
  await once(holder.stdout, 'data')
  const path = join(folder, '.lock')
  const content = JSON.parse(readFileSync(join(held, '.lock'), 'utf8'))
  try {
    for (const other of [{ startTime: '1' }, { bootId: 'of another boot' }]) {
      writeFileSync(path, JSON.stringify({ ...content, ...other }))
      await (await files.lockDirectory(folder)).release()
    }
    writeFileSync(path, JSON.stringify(content))
    await expect(files.lockDirectory(folder)).rejects.toThrow('is in use by process')
  } finally {
    holder.kill('SIGKILL')
  }
})

test("without /proc, the kernel's lock tells a holder from a process that has only its pid", async () => {
  const holder = spawn(process.execPath, [holderProgram, folder], { stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void holder.kill('SIGKILL'))
  await once(holder.stdout, 'data')
  const path = join(folder, '.lock')
  const content = { ...JSON.parse(readFileSync(path, 'utf8')), startTime: '', bootId: '' }
  writeFileSync(path, JSON.stringify(content))
  await expect(files.lockDirectory(folder)).rejects.toMatchObject({ holderPid: holder.pid })
  holder.kill('SIGKILL')
  await once(holder, 'exit')
  for (const pid of [process.ppid, process.pid]) {
    writeFileSync(path, JSON.stringify({ ...content, pid, startedAtMs: content.startedAtMs + 60_000 }))
    await (await files.lockDirectory(folder)).release()
  }
})

test.each([
  ['nothing', ''],
  ['half a holder', '{"pid": 12'],
  ['another form', '{"pid":"x","startTime":1}'],
  ['a path as token', '{"pid":1,"startTime":"","bootId":"","token":"../../x"}'],
  ['zeros', '\0\0\0\0'],
])('a lock file that holds %s, as a loss of power leaves it, is taken over', async (_, content) => {
  writeFileSync(join(folder, '.lock'), content)
  utimesSync(join(folder, '.lock'), new Date(0), new Date(0))
  const lock = await files.lockDirectory(folder)
  await lock.release()
  expect(await leftovers()).toEqual([])
})

test('what processes left that were killed while they took the lock is removed', async () => {
  const dead = JSON.stringify({ pid: 2 ** 22 + 1, startTime: '5', bootId: '', token: 'ab' })
  for (const name of ['.lock', '.lock.ab', '.lock.cd']) {
    writeFileSync(join(folder, name), dead)
  }
  writeFileSync(join(folder, '.locked-by-me'), 'kept')
  const lock = await files.lockDirectory(folder)
  await lock.release()
  expect(await leftovers()).toEqual([{ name: '.locked-by-me', kind: 'file' }])
})

test('a disk that takes no more leaves nothing of the attempt behind, and what was there as it was', async () => {
  const stale = JSON.stringify({ pid: 2 ** 22 + 1, startTime: '5', bootId: '', token: 'ab' })
  writeFileSync(join(folder, '.lock'), stale)
  // No byte fits into any file, and files can be made: as on a full disk.
  const command = 'ulimit -f 0 && exec "$0" "$@"'
  const holder = spawn('sh', ['-c', command, process.execPath, holderProgram, folder], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let errors = ''
  holder.stderr.on('data', (text) => {
    errors += text
  })
  await once(holder, 'close')
  expect(errors).toContain('EFBIG')
  expect(await leftovers()).toEqual([{ name: '.lock', kind: 'file' }])
  expect(readFileSync(join(folder, '.lock'), 'utf8')).toBe(stale)
})

test.each(['', 'MANIFEST-000099\n'])('a lock database whose CURRENT is %j is made anew', async (content) => {
  await (await files.lockDirectory(folder)).release()
  writeFileSync(join(folder, '.rookery-lock/CURRENT'), content)
  await expect((await files.lockDirectory(folder)).release()).resolves.toBeUndefined()
})

test('a folder is one, by whatever path', async () => {
  const lock = await files.lockDirectory(folder)
  await expect(files.lockDirectory(`${folder}/../${folder.split('/').at(-1)}`)).rejects.toThrow('another node')
  await lock.release()
})

test('of many that find one stale lock at once, one gets the folder', async () => {
  const racers = Array.from({ length: 4 }, () => new Worker(new URL('./lock-racer.ts', import.meta.url)))
  const answers = racers.map((racer) => on(racer, 'message'))
  try {
    for (let round = 0; round < 60; round++) {
      const stale = { pid: 2 ** 22 + 1, startTime: '5', bootId: '', token: round.toString(16) }
      writeFileSync(join(folder, '.lock'), JSON.stringify(stale))
      const start = new Int32Array(new SharedArrayBuffer(4))
      for (const racer of racers) racer.postMessage({ folder, start, count: racers.length })
      const results = await Promise.all(answers.map(next))
      expect(results.filter((result) => result === 'locked').length).toBe(1)
      expect(results.filter((result) => result === 'refused').length).toBe(racers.length - 1)
      for (const racer of racers) racer.postMessage('release')
      expect(new Set(await Promise.all(answers.map(next)))).toEqual(new Set(['released']))
      expect(await leftovers()).toEqual([])
    }
  } finally {
    for (const racer of racers) await racer.terminate()
  }
})

test('of many processes that lock and die, one at a time holds the folder', { tags: 'long' }, async () => {
  const contenders = Array.from({ length: 5 }, () =>
    spawn(process.execPath, [contenderProgram, folder, '15'], { stdio: ['ignore', 'inherit', 'pipe'] }),
  )
  const ends = contenders.map(async (contender) => {
    let errors = ''
    contender.stderr.on('data', (text) => {
      errors += text
    })
    const [, signal] = await once(contender, 'close')
    return { signal, errors }
  })
  for (const end of await Promise.all(ends)) expect(end).toEqual({ signal: 'SIGKILL', errors: '' })
  expect(existsSync(join(folder, 'owner'))).toBe(false)
  const lock = await files.lockDirectory(folder)
  await lock.release()
  expect(await leftovers()).toEqual([])
})

async function next(answers: AsyncIterator<unknown[]>): Promise<unknown> {
  const { value } = await answers.next()
  return (value as unknown[])[0]
}
