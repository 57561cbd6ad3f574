/** Prints the figures of the scenarios on capped disks. */
import { parseArgs } from 'node:util'
import { type CloudOptions, disks } from './cloud.ts'
import { scenarios } from './scenarios.ts'

const usage = `Usage: node test/simulation/cluster/cloud/main.ts [OPTIONS] SCENARIO...

A name that ends with - selects all scenarios that begin with it.

  --disk NAMES     run on each of these disks, with commas between them: ${Object.keys(disks).join(', ')}
  --set KEY=VALUE  a setting for every node; may be repeated
  --seed N         1 by default
  --timeline MS    print the work of each disk and the application's latency at this interval
  --log            print the nodes' logs

Scenarios: ${Object.keys(scenarios).join(', ')}`

const text = { type: 'string' } as const
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { disk: text, set: { ...text, multiple: true }, seed: text, timeline: text, log: { type: 'boolean' } },
})
const named = positionals.map((word) =>
  Object.entries(scenarios).filter(([name]) => (word.endsWith('-') ? name.startsWith(word) : name === word)),
)
const diskNames = values.disk?.split(',') as (keyof typeof disks)[] | undefined
if (named.length === 0 || named.some(({ length }) => length === 0) || diskNames?.some((name) => !(name in disks))) {
  console.error(usage)
  process.exit(2)
}

for (const [name, scenario] of named.flat()) {
  for (const disk of diskNames ?? [undefined]) {
    const options: CloudOptions = {
      ...(disk && { disk }),
      ...(values.timeline && { timelineMs: Number(values.timeline) }),
      settings: values.set ?? [],
      seed: Number(values.seed ?? 1),
      logs: values.log === true,
    }
    const before = process.cpuUsage()
    const result = await scenario(options).then(
      (figures) => Object.entries(figures).map(([key, value]) => `${key}=${Number(value.toFixed(value < 10 ? 2 : 0))}`),
      (error: Error) => {
        process.exitCode = 1
        return [error.stack]
      },
    )
    const { user, system } = process.cpuUsage(before)
    console.log(
      `${name}${disk ? ` on ${disk}` : ''}: ${result.join(' ')} (${((user + system) / 1e6).toFixed(1)} s of CPU)`,
    )
  }
}
