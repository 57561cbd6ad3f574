import { expect, test } from 'vitest'
import { type Logger, LogLevels } from '../../../../src/foundation/telemetry/index.ts'

function filtered(initial: ConstructorParameters<typeof LogLevels>[0]) {
  const written: string[] = []
  const write = (_fields: unknown, message: string) => void written.push(message)
  const sink: Logger = { child: () => sink, debug: write, info: write, warn: write, error: write }
  const levels = new LogLevels(initial)
  let opens = 0
  const logger = levels.filter(() => {
    opens++
    return sink
  })
  return { levels, logger, written, opens: () => opens }
}

test('a new root level applies to loggers that exist already', () => {
  const { levels, logger, written } = filtered('info')
  const child = logger.child({ part: 'network' }).child({ peer: 'a' })
  child.debug({}, 'before')
  levels.set('root', 'DEBUG')
  child.debug({}, 'after')
  levels.set('root', 'ERROR')
  child.warn({}, 'warning')
  child.error({}, 'error')
  expect(written).toEqual(['after', 'error'])
})

test("a part keeps its own level until it is reset, also for another thread's lines", () => {
  const { levels, logger, written } = filtered('info')
  levels.set('raft', 'DEBUG')
  logger.debug({ part: 'raft' }, 'raft')
  logger.child({ part: 'network' }).debug({}, 'network')
  expect([...levels.all()].filter(([, level]) => level !== 'INFO')).toEqual([['raft', 'DEBUG']])
  expect([...levels.all().keys()]).toContain('network')
  levels.set('raft', null)
  logger.debug({ part: 'raft' }, 'reset')
  expect(written).toEqual(['raft'])
})

test('a silent log is opened only when its level is lowered', () => {
  const { levels, logger, written, opens } = filtered('silent')
  logger.child({ part: 'group' }).error({}, 'dropped')
  expect(opens()).toBe(0)
  levels.set('root', 'INFO')
  logger.info({}, 'written')
  expect(written).toEqual(['written'])
})
