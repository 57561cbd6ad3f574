/**
 * Real producers meet the refusals of `refusals/refusals.ts`, and must get from Rookery what they get from Apache Kafka: the same
 * outcome for each record, the same stored records, and at most 2 s more of waiting.
 *
 * Kafka takes minutes for this, so its results are kept in refusals/kafka-results.txt. A long test checks that it still gives them.
 * With ROOKERY_RECORD_REFUSALS=1 that test writes the file. A line ends with the milliseconds of the refused sends and of the next one.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import type { ClusterOptions } from '../support/processes/cluster-processes.ts'
import { kafkaSystem } from '../support/processes/kafka-system.ts'
import { describeWithPeer, kafkaJars } from '../support/processes/peers.ts'
import { refusalFixes } from './refusals/fixes.ts'
import { type Case, type Result, refusals, runCase, startRefusingCluster, textOf } from './refusals/refusals.ts'
import { type ClientName, senders } from './refusals/senders.ts'

const maxExtraMs = 2000
const root = join(import.meta.dirname, '../..')
const resultsFile = join(import.meta.dirname, 'refusals/kafka-results.txt')

const titleOf = ({ client, refusal, position }: Case) => `${client} ${refusal} ${position}`
const allCases = (Object.keys(senders) as ClientName[]).flatMap((client) =>
  (Object.keys(refusals) as Case['refusal'][]).flatMap((refusal) =>
    (['first', 'later'] as const).map((position): Case => ({ client, refusal, position })),
  ),
)

/** Rookery's guarantee of order. Kafka stores the batch behind the one that Java divides, and then refuses the parts for ever. */
const ownTexts: Readonly<Record<string, string>> = { 'java too-large first': 'a0..next ok; stored a0..a14 b c next' }

/**
 * The price of that guarantee. aiokafka gives up a batch that it should retry, and keeps its sequences. To the broker its next batch
 * looks like one that overtakes a retry in its backoff, so that batch waits until the refused one can no longer arrive.
 */
const ownWaitsMs: Readonly<Record<string, number>> = { 'aiokafka unknown-topic later': 30_000 }

function kafkaResultOf(each: Case) {
  const lines = readFileSync(resultsFile, 'utf8').split('\n')
  const [, text, refusedMs, nextMs] = /: (.*) \| (\S+) (\S+)/.exec(
    lines.find((line) => line.startsWith(`${titleOf(each)}:`))!,
  )!
  return { text: text!, refusedMs: Number(refusedMs), nextMs: Number(nextMs) }
}

/** Leaves out what depends on a race inside the client, with either broker. */
function steadyTextOf({ client, refusal, position }: Case, { outcomes, stored }: Result, isKafka = false): string {
  // librdkafka remembers a denial, and fails the next send by itself, unless it has happened to refresh its metadata since.
  const hasRefreshed = client === 'librdkafka' && refusal === 'denied' && outcomes.at(-1)![1] === 'ok'
  if (hasRefreshed && stored.at(-1) === 'next') {
    return textOf({ outcomes: outcomes.with(-1, ['next', 'TOPIC_AUTHORIZATION_FAILED']), stored: stored.slice(0, -1) })
  }
  // Rookery keeps a producer's first batches in order, whichever is retried first.
  const mayRace = refusal === 'unknown-topic' || (refusal === 'too-few-replicas' && (isKafka || position === 'later'))
  if (!mayRace) return textOf({ outcomes, stored })
  // Each send of @platformatic/kafka retries by itself, and takes new sequences if it comes out of turn.
  const names = outcomes.map(([name]) => name)
  const sorted = client === 'platformatic' ? stored.toSorted((a, b) => names.indexOf(a) - names.indexOf(b)) : stored
  const text = textOf({ outcomes, stored: sorted })
  // The error tells in which step the timeout ended the send.
  return client === 'rookery' ? text.replace(/REQUEST_TIMED_OUT|TOPIC_UNKNOWN/, 'UNKNOWN_TOPIC_OR_PARTITION') : text
}

function extraMsOf(each: Case, { refusedMs, nextMs }: Result): number {
  const kafka = kafkaResultOf(each)
  return Math.max(
    nextMs - kafka.nextMs - (ownWaitsMs[titleOf(each)] ?? 0),
    refusedMs === undefined ? 0 : refusedMs - kafka.refusedMs,
  )
}

/**
 * All clients run at once, each with one case of each position at a time. A busy machine can delay one run, but a wait that the
 * broker causes comes back. So a case that `isSlow` is run once more, and alone.
 */
async function run(cases: readonly Case[], options: ClusterOptions, isSlow = (_each: Case, _result: Result) => false) {
  await using cluster = await startRefusingCluster(options)
  await using stack = new AsyncDisposableStack()
  const servers = cluster.address(2)
  const clients = [...new Set(cases.map(({ client }) => client))]
  const started = await Promise.all(clients.map(async (client) => stack.use(await senders[client](servers))))
  const results = new Map<Case, Result>()
  const runAll = async (some: readonly Case[]) => {
    for (const each of some) results.set(each, await runCase(servers, started[clients.indexOf(each.client)]!, each))
  }
  await Promise.all([...Map.groupBy(cases, ({ client, position }) => `${client} ${position}`).values()].map(runAll))
  await runAll(cases.filter((each) => isSlow(each, results.get(each)!)))
  return cases.map((each) => [each, results.get(each)!] as const)
}

async function differencesOf(cases: readonly Case[], options: ClusterOptions = {}): Promise<string[]> {
  const results = await run(cases, options, (each, result) => extraMsOf(each, result) > maxExtraMs)
  return results.flatMap(([each, result]) => {
    const [title, text, extraMs] = [titleOf(each), steadyTextOf(each, result), extraMsOf(each, result)]
    const expected = ownTexts[title] ?? kafkaResultOf(each).text
    if (text !== expected) return `${title}: expected ${expected}, but got ${text}`
    return extraMs > maxExtraMs ? `${title}: a send waited ${extraMs} ms longer than on Kafka` : []
  })
}

describeWithPeer('apps', 'a producer that is refused', () => {
  const long = { tags: 'long', timeout: 900_000 }

  test('gets what it gets from Kafka, for a batch that is too large, an invalid record and a denied write', async () => {
    const cases = allCases.filter((each) => /too-large first|invalid-record first|denied later/.test(titleOf(each)))
    expect(await differencesOf(cases)).toEqual([])
  })

  test('gets what it gets from Kafka, for every refusal', long, async () => {
    expect(await differencesOf(allCases)).toEqual([])
  })

  test('gets the recorded results from Kafka', long, async () => {
    const results = await run(allCases, {
      system: kafkaSystem(kafkaJars, () => ['-Xms128m', '-Xmx384m', '-XX:TieredStopAtLevel=1']),
    })
    if (process.env.ROOKERY_RECORD_REFUSALS === '1') {
      const lineOf = ([each, result]: (typeof results)[number]) =>
        `${titleOf(each)}: ${steadyTextOf(each, result, true)} | ${result.refusedMs ?? '-'} ${result.nextMs}\n`
      writeFileSync(resultsFile, results.map(lineOf).sort().join(''))
    }
    // Kafka keeps the order too if the second batch happens to be late.
    const compared = results.filter(([each, result]) => steadyTextOf(each, result, true) !== ownTexts[titleOf(each)])
    expect(compared.map(([each, result]) => `${titleOf(each)}: ${steadyTextOf(each, result, true)}`)).toEqual(
      compared.map(([each]) => `${titleOf(each)}: ${kafkaResultOf(each).text}`),
    )
  })

  test.for(Object.entries(refusalFixes))('shows the fault without the fix %s', long, async ([name, fix]) => {
    const hook = `--import=${pathToFileURL(join(root, 'test/simulation/simulator/without-fix.ts'))}?fix=${name}`
    const differences = await differencesOf([fix.failing], { main: join(root, 'src/cli/main.ts'), nodeOptions: [hook] })
    expect(differences).toEqual([expect.stringMatching(fix.failure)])
  })
})

test('the edits that take a fix out still apply', () => {
  for (const { file, text } of Object.values(refusalFixes).flatMap(({ edits }) => edits))
    expect(readFileSync(join(root, file), 'utf8')).toContain(text)
})
