import { inspect } from 'node:util'
import { figure } from '../report/numbers.ts'
import { type Figures, mediansOf } from '../report/rows.ts'
import { disks, scaledCaps } from './caps.ts'
import { chosenCases, runsOn } from './cases.ts'
import type { System } from './options.ts'
import { type Job, Testbed } from './testbed.ts'
import { type Case, type Run, Trial } from './trial.ts'

/** The process that runs the cases. index.ts starts it in new mount and network namespaces, with a `Job`. */
const job = JSON.parse(process.argv[2]!) as Job
const { options } = job

process.setMaxListeners(0)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))
process.stdin.once('end', () => process.exit(1)).resume()

for (const [name, chosen] of chosenCases(options.names)) {
  for (const system of options.systems.filter((each) => runsOn(chosen, each))) {
    try {
      const medians = await measureCase(name, chosen, system)
      if (options.runs > 1) console.log(`${name} ${system}, median of ${options.runs}: ${textOf(medians)}\n`)
    } catch (error) {
      console.error(`${name} ${system} failed: ${inspect(error)}`)
      process.exitCode = 1
    }
  }
}
process.exit()

async function measureCase(name: string, { layout, measure }: Case, system: System): Promise<Figures> {
  const caps = scaledCaps(layout.caps ?? disks[options.disk], layout.nodes > 1 ? options.clusterCaps : 1)
  const unusual = [options.fileSystem === 'xfs' ? [] : options.fileSystem, options.hasBurst ? [] : 'no burst']
  const disk = [caps.name, ...unusual.flat()].join(', ')
  const runs: Run[] = []
  const report = (run: Run) => {
    runs.push(run)
    console.log(`${name} ${system} (${disk}), run ${runs.length}: ${textOf(run.figures)}`)
    for (const [title, values] of Object.entries(run.series ?? {})) {
      console.log(`    ${title}: ${values.map(numberText).join(' ')}`)
    }
  }
  while (runs.length < options.runs) {
    await using bed = new Testbed(job, system, layout, caps)
    await bed.create(`${name}-${system}-run-${runs.length + 1}`)
    await measure(new Trial(bed, options.runs - runs.length, report))
  }
  return mediansOf({ samples: runs.map(({ figures }) => figures) })
}

function textOf(figures: Figures): string {
  return Object.entries(figures)
    .map(([name, value]) => `${numberText(value)} ${name}`)
    .join(', ')
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '∞'
  return Number.isInteger(value) ? String(value) : figure(value).replaceAll(',', '')
}
