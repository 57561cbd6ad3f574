import { expect, test } from 'vitest'
import { changeNode, type LocalHost } from '../../../../../src/cli/deploy/agent/change-node.ts'

interface Script {
  /** The function of host.sh that fails once. */
  readonly failing?: string
  /** The files with which the node cannot lead a write. */
  readonly unwritable?: readonly string[]
  /** With the new files, the node recovers its logs for this long. */
  readonly recoveryMs?: number
}

/** Changes a serving node in virtual time. `starts` has the files of each start. */
async function change({ failing, unwritable = [], recoveryMs = 0 }: Script, referenceNodeId?: number) {
  const state = { files: 'old', starts: [] as string[], said: '', error: '' }
  let nowMs = 0
  const host: LocalHost = {
    async call(name) {
      if (name === 'begin_change') state.files = 'new'
      if (name === failing) {
        failing = undefined
        throw new Error('No space left')
      }
      if (name === 'undo_change') state.files = 'old'
      if (name === 'restart_unit') state.starts.push(state.files)
      return () => 'yes'
    },
    async health() {
      const ok = state.starts.at(-1) !== 'new' || nowMs >= recoveryMs
      return { ok, state: ok ? 'running' : 'recovering', problems: [], warnings: [] }
    },
    probe: async (id) =>
      id === 1 && unwritable.includes(state.starts.at(-1) ?? 'old') ? { failedAt: 'write', reason: 'why' } : {},
    say(text) {
      state.said += text
    },
    nowMs: () => nowMs,
    async sleep(ms) {
      nowMs += ms
    },
  }
  const address = { host: 'localhost', port: 9644 }
  await changeNode(host, {
    mode: 'restart',
    mustJoin: true,
    nodeId: 1,
    referenceNodeId,
    former: address,
    next: address,
    waitMs: 60_000,
    probes: true,
  }).catch((error: Error) => {
    state.error = error.message
  })
  return state
}

test.each(['draft_change', 'check_lock', 'begin_change'])('a failure of %s stops no node', async (failing) => {
  expect(await change({ failing })).toMatchObject({
    files: 'old',
    starts: [],
    error: expect.stringContaining('No space'),
  })
})

test('a node that systemd fails to restart gets its earlier files', async () => {
  expect(await change({ failing: 'restart_unit' })).toMatchObject({ files: 'old', starts: ['old'] })
})

test('a node that can no longer lead a write goes back, even if its log cannot be read', async () => {
  const error = expect.stringMatching(/no longer takes writes.*and runs with them/)
  expect(await change({ unwritable: ['new'], failing: 'recent_log' })).toMatchObject({ starts: ['new', 'old'], error })
})

test('a node that could not lead a write before keeps its change, with a warning', async () => {
  expect(await change({ unwritable: ['old', 'new'] })).toMatchObject({
    starts: ['new'],
    said: expect.stringContaining('warning'),
    error: '',
  })
})

test('a recovery of logs may take longer than --wait', async () => {
  expect(await change({ recoveryMs: 600_000 })).toMatchObject({ starts: ['new'], error: '' })
})

test('a node without a baseline goes back if it fails a probe that its witness passes', async () => {
  expect(await change({ unwritable: ['old', 'new'] }, 2)).toMatchObject({ starts: ['new', 'old'] })
})
