import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { root } from '../support/manual/readme.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runProgram } from '../support/processes/programs.ts'

const timeoutMs = 600_000

describeWithPeer('kafka', 'npm run compare:throughput', () => {
  test('measures a load on Rookery and Kafka, with and without syncs, and writes its page', {
    timeout: timeoutMs,
  }, async () => {
    // The page of a developer's own measurement must survive the test.
    const page = join(root, 'bench/results/throughput.html')
    const earlier = existsSync(page) ? readFileSync(page) : undefined
    onTestFinished(() => (earlier ? writeFileSync(page, earlier) : rmSync(page, { force: true })))
    writeFileSync(page, '')
    const short = ['--rows', 'one 100 B record at a time', '--runs', '1', '--seconds', '1', '--warm-up', '1']
    const args = [join(root, 'bench/main.ts'), 'compare:throughput', ...short]
    const { exitCode, stdout, output } = await runProgram(process.execPath, args, { timeoutMs })
    expect(exitCode, output).toBe(0)
    const measured = [...stdout.matchAll(/^ +(\w+, [\w ]+): +[\d.,]*[1-9][\d.,]*( k)? records\/s/gm)].map(
      ([, name]) => name,
    )
    expect(measured.sort()).toEqual(['Kafka, no sync', 'Kafka, sync', 'Rookery, no sync', 'Rookery, sync'])
    expect(readFileSync(page, 'utf8')).toContain('one 100 B record at a time')
  })
})
