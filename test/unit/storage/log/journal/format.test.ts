import { expect, test } from 'vitest'
import { CommitBuilder, commitsOf, entriesOf } from '../../../../../src/storage/log/journal/format.ts'

const key = Buffer.from('key')
const salt = 0x1234
const lastSynced = { fileNumber: 3, position: 8192 }
/** The batches of a commit that fills one block. */
const fullBytes = 4096 - 24 - 18 - key.length

function commitAt(position: number): Buffer {
  const builder = new CommitBuilder(Buffer.alloc(4096))
  expect([0, 1].map((more) => builder.hasSpaceFor(key, fullBytes + more))).toEqual([true, false])
  builder.buffer.fill('b', builder.add(key, 2 ** 40, 70, fullBytes))
  return builder.finish(salt, position, lastSynced)
}

test('a commit that fills its block is read as it was written', () => {
  const [commit] = commitsOf(commitAt(0), salt)
  expect(commit).toMatchObject({ position: 0, lastSynced })
  const batches = Buffer.alloc(fullBytes, 'b')
  expect([...entriesOf(commit!)]).toEqual([{ key: 'key', baseOffset: 2 ** 40, position: 70, batches }])
})

test.each<[string, (file: Buffer) => Buffer, number[], number[]]>([
  ['a wrong byte in a batch', (file) => file.fill(0, 99, 100), [4096], [0]],
  ['one wrong bit in the salt', (file) => file.fill(0x35, 0, 1), [4096], [0]],
  ['the salt of an earlier use', (file) => file.fill(0x37, 0, 1), [4096], []],
  ['a block that was never written', (file) => file.fill(0, 0, 4096), [4096], []],
  ['a header of zeros behind the salt', (file) => file.fill(0, 4, 24), [4096], [0]],
  ['a commit in the wrong place', (file) => file.copyWithin(4096, 0), [0], [4096]],
  ['only the header of its last commit', (file) => file.subarray(0, 4120), [0], [4096, 4120]],
  ['a part of the last header', (file) => file.subarray(0, 4100), [0], [4100]],
])('a journal file with %s yields its other commit', (_, damage, intact, torn) => {
  const reported: number[] = []
  const commits = commitsOf(damage(Buffer.concat([0, 4096].map(commitAt))), salt, (at) => reported.push(at))
  expect([Array.from(commits, ({ position }) => position), reported]).toEqual([intact, torn])
})
