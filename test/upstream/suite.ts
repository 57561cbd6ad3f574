/**
 * Apache Kafka's published tests, against Rookery. Their harness creates Kafka's servers as usual, but those are patched to
 * start Rookery nodes. Read adapter/Runner.java, Patcher.java and Servers.java first.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { describeWithPeer, findPeer, skipOrFail } from '../support/processes/peers.ts'
import { readLeftOut } from './left-out.ts'
import { TestJvm } from './test-jvm.ts'

export const kafkaVersions = ['4.4.0', '4.3.1'] as const
type KafkaVersion = (typeof kafkaVersions)[number]

/** Builds the adapter if its sources have changed. `names` has each test that needs a cluster, as `CLASS#METHOD`. */
export function installTests(version: KafkaVersion): { adapter: string; names: string[] } {
  const script = join(import.meta.dirname, '../../scripts/kafka-tests.sh')
  const adapter = execFileSync(script, [version], { encoding: 'utf8' }).trim()
  return { adapter, names: readFileSync(join(adapter, 'tests.txt'), 'utf8').trim().split('\n') }
}

/** Declares a test for each method that matches `wanted` and is not in left-out.txt. */
export function describeKafkaTests(version: KafkaVersion, wanted = /./): void {
  describeWithPeer('kafka-compiled', `the tests of Apache Kafka ${version}`, () => {
    const namespaces = findPeer('namespaces')
    if ('missing' in namespaces) return skipOrFail('all tests', `They need ${namespaces.missing}`)
    const { adapter, names } = installTests(version)
    const leftOut = readLeftOut()
    const jvm = new TestJvm(adapter, namespaces)
    afterAll(() => jvm.stop())

    for (const name of names) {
      if (!wanted.test(name) || leftOut.some((entry) => entry.matches(name))) continue
      // The adapter limits the time of each variant.
      test(name, { timeout: 0 }, async ({ annotate }) => {
        const { results, log } = await jvm.run(name)
        for (const difference of new Set(results.flatMap(({ tolerated }) => tolerated))) {
          await annotate(`Tolerated: ${difference}`)
        }
        expect(results, 'the variants that ran').not.toHaveLength(0)
        const failures = results.flatMap(({ title, failure }) => (failure === null ? [] : `${title}\n${failure}`))
        if (failures.length === 0) return
        const logPath = join(tmpdir(), `${name}.log`)
        writeFileSync(logPath, log)
        expect.fail(`${failures.join('\n')}\nThe log of the nodes and clients is in ${logPath}`)
      })
    }
  })
}
