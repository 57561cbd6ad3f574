import { describe, expect, test } from 'vitest'
import { messageOf, RookeryError } from '../../../../src/foundation/base/index.ts'

class DiskError extends RookeryError {
  readonly code = 'DISK_FAILED'
}

describe('RookeryError', () => {
  test('has the name of its class, its code and its cause', () => {
    const cause = new Error('ENOSPC')
    expect(new DiskError('Disk is full', { cause })).toMatchObject({ name: 'DiskError', code: 'DISK_FAILED', cause })
    expect(messageOf(new DiskError('Disk is full'))).toBe('Disk is full')
    expect(messageOf('thrown text')).toBe('thrown text')
  })
})
