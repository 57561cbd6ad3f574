import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { NamespaceNetwork } from '../../test/support/faults/namespace-network.ts'
import { figure } from '../report/numbers.ts'
import { commitOf, ownRelease } from '../rig/machine.ts'
import { seconds } from './analysis.ts'
import { addAttempt, isDisturbed, needsAttempt, type Observation, readAttempts } from './attempts.ts'
import { applicationCapMs, type Scenario, type System } from './plan.ts'
import { longest } from './pulse.ts'
import { Testbed } from './testbed.ts'

/** The program that does the missing runs of one lane. index.ts starts it with this as its argument. */
export interface Job {
  readonly system: System
  /** In order. `run` counts from 1 to `runs`. */
  readonly tasks: readonly { readonly scenario: Scenario; readonly run: number }[]
  readonly runs: number
  readonly isQuick: boolean
  /** The program runs in a new network namespace. */
  readonly hasNamespaces: boolean
  readonly machine: string
  readonly resultsFolder: string
  readonly directory: string
}

// The input ends with the parent process, however that ends.
process.stdin.resume().once('end', () => process.exit(1))
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))
await measure(JSON.parse(process.argv[2]!) as Job)
process.exit()

async function measure(job: Job): Promise<void> {
  const { system, tasks, runs, isQuick, machine, resultsFolder, directory } = job
  const network = job.hasNamespaces ? await NamespaceNetwork.create() : undefined
  const commit = commitOf(import.meta.dirname)
  let testbed: Testbed | undefined
  for (const { scenario, run } of tasks) {
    const say = (text: string) => console.error(`${system.id} ${scenario.id} ${run}/${runs}: ${text}`)
    const attempts = () =>
      readAttempts(resultsFolder).filter(
        (each) => each.system === system.id && each.case === scenario.id && each.run === run,
      )
    while (needsAttempt(attempts())) {
      const head = {
        case: scenario.id,
        system: system.id,
        run,
        date: new Date().toISOString(),
        commit,
        release: ownRelease,
        machine,
      }
      const logs = join(resultsFolder, 'logs', `${system.id}-${scenario.id}-${run}-${attempts().length + 1}`)
      try {
        if (testbed?.setup !== scenario.setup) {
          say('starting a cluster')
          await testbed?.discard()
          testbed = new Testbed(system, scenario.setup, network, directory)
          await testbed.start(isQuick)
        }
        const observation = await testbed.run(scenario, say)
        addAttempt(resultsFolder, { ...head, samples: [observation] })
        say(summaryOf(observation))
        keepLogs(testbed, logs)
      } catch (error) {
        addAttempt(resultsFolder, { ...head, samples: [], failure: reasonOf(error) })
        say(`FAILED: ${reasonOf(error)}; the logs are in ${logs}`)
        if (testbed !== undefined) keepLogs(testbed, logs)
        await testbed?.discard()
        testbed = undefined
      }
    }
  }
  await testbed?.discard()
}

function summaryOf(observation: Observation): string {
  const { gaps, groups, recovered, lost, doubled } = observation
  const [fromMs, toMs] = longest(groups?.map(({ gap }) => gap) ?? gaps)
  const wait = recovered ? `clients waited ${figure(toMs - fromMs)} ms` : 'service did not return'
  const clients = (observation.applications ?? []).map(
    ({ id, writeMs, readMs }) =>
      `, ${id} wrote after ${seconds(writeMs, applicationCapMs)} s and read after ${seconds(readMs, applicationCapMs)} s`,
  )
  return `${wait}${clients.join('')}, ${lost} lost, ${doubled} doubled${isDisturbed(observation) ? ' (disturbed)' : ''}`
}

function keepLogs({ logs }: Testbed, folder: string): void {
  mkdirSync(folder, { recursive: true })
  for (const [index, log] of logs.entries()) writeFileSync(join(folder, `node-${index + 1}.log`), log)
}

function reasonOf(error: unknown): string {
  const { message, cause } = error instanceof Error ? error : new Error(String(error))
  return cause instanceof Error ? `${message} (${cause.message})` : message
}
