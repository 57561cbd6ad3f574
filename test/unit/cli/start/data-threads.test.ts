import { describe, expect, test, vi } from 'vitest'
import { autoThreadCount, usableThreadCount } from '../../../../src/cli/start/data-threads.ts'
import { cpuQuotaOf } from '../../../../src/cli/start/process-limits.ts'
import { ignoredBannerLines } from '../../../../src/cli/start/settings.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'

const configWith = (threads: string, ...more: string[]) =>
  parseConfig({ overrides: [`data.threads=${threads}`, ...more] })

describe('data.threads', () => {
  test.each([
    ['1', 1],
    [' 64 ', 64],
    ['Auto', 'auto'],
  ])('takes %j', (text, value) => {
    expect(configWith(text).values.dataThreads).toBe(value)
  })

  test.each(['0', '65', '-1', '1.5', '0x4', 'all', ''])('refuses %j, and says what is allowed', (text) => {
    expect(() => configWith(text)).toThrow(/data\.threads=.*: expected a whole number from 1 to 64, or auto/)
  })

  test('is ignored with a warning on a node that is only a controller', () => {
    const config = configWith(
      '4',
      'process.roles=controller',
      'listeners=CONTROLLER://localhost:9093',
      'controller.listener.names=CONTROLLER',
      'controller.quorum.voters=1@localhost:9093',
    )
    expect(config.warnings).toContainEqual(expect.stringContaining('data.threads=4 is ignored'))
    expect(usableThreadCount(config, { canGiveSockets: true }, silentLogger)).toBe(1)
  })

  test.each([
    ['4', true, 4, 0],
    ['4', false, 1, 1],
    ['1', false, 1, 0],
  ])(
    'of %s, with sockets that can be passed to threads: %s, runs %i and logs %i warnings',
    (text, can, count, warnings) => {
      const logger = { ...silentLogger, warn: vi.fn() }
      expect(usableThreadCount(configWith(text), { canGiveSockets: can }, logger)).toBe(count)
      expect(logger.warn).toHaveBeenCalledTimes(warnings)
    },
  )

  test("is suggested beside Kafka's thread settings, unless it is set", () => {
    const lineOf = (...overrides: string[]) => ignoredBannerLines(parseConfig({ overrides }))[0]
    expect(lineOf('num.io.threads=8')).toContain('set data.threads')
    expect(lineOf('num.io.threads=8', 'data.threads=1')).not.toContain('data.threads')
    expect(lineOf('socket.send.buffer.bytes=1')).not.toContain('data.threads')
  })
})

test.each([
  { cores: 4, gibibytes: 16, nodes: 1, threads: 4 },
  { cores: 64, gibibytes: 256, nodes: 1, threads: 8 },
  { cores: 2.9, gibibytes: 16, nodes: 1, threads: 2 },
  { cores: 0.5, gibibytes: 16, nodes: 1, threads: 1 },
  { cores: 16, gibibytes: 1, nodes: 1, threads: 3 },
  { cores: 16, gibibytes: 0.25, nodes: 1, threads: 1 },
  { cores: 8, gibibytes: 16, nodes: 3, threads: 2 },
  { cores: 32, gibibytes: 3, nodes: 3, threads: 3 },
])('data.threads=auto is $threads for $nodes nodes on $cores cores and $gibibytes GiB', (each) => {
  expect(autoThreadCount({ cores: each.cores, memoryBytes: each.gibibytes * 2 ** 30 }, each.nodes)).toBe(each.threads)
})

test.each<[string, string, Record<string, string>, number]>([
  ['a system without cgroups', '', {}, Number.POSITIVE_INFINITY],
  ['a container without a limit', '0::/\n', { 'cpu.max': 'max 100000\n' }, Number.POSITIVE_INFINITY],
  ['a container with a limit', '0::/\n', { 'cpu.max': '250000 100000\n' }, 2.5],
  [
    'a service in a slice with a smaller limit',
    '0::/data.slice/rookery.service\n',
    { 'data.slice/cpu.max': '300000 100000\n', 'data.slice/rookery.service/cpu.max': '600000 100000\n' },
    3,
  ],
  [
    "a container on cgroup v1, which sees the host's path",
    '5:cpuset:/docker/ab\n4:cpu,cpuacct:/docker/ab\n0::/\n',
    { 'cpu/cpu.cfs_quota_us': '200000\n', 'cpu/cpu.cfs_period_us': '50000\n' },
    4,
  ],
  [
    'cgroup v1 without a limit',
    '4:cpu,cpuacct:/\n',
    { 'cpu/cpu.cfs_quota_us': '-1\n', 'cpu/cpu.cfs_period_us': '100000\n' },
    Number.POSITIVE_INFINITY,
  ],
])('the CPU quota is read for %s', (_, membership, files, cores) => {
  const read = (path: string) =>
    path === '/proc/self/cgroup' ? membership : (files[path.replace('/sys/fs/cgroup/', '')] ?? '')
  expect(cpuQuotaOf(read)).toBe(cores)
})
