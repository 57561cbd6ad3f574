import { Option } from 'commander'
import type { BenchOptions } from './benchmark.ts'
import { benchmarks } from './benchmarks.ts'
import { checked, commandWith, oneOf, parse, setOption, UsageError, whole } from './flags.ts'

const maxRuns = 1000

const options = [
  new Option('--full', 'every case (applications, throughput); 3 GB of load (start); larger logs (aged-logs)'),
  new Option(
    '--rows <TEXT>',
    "only cases with one of these texts in their names, as in 'keyed|TLS' (partitions: 1000, 10000 or 30000)",
  ),
  new Option(
    '--columns <TEXT>',
    'only these of defaults, neither, both and floor, or for jobs the sides with such a name; | goes between them',
  ),
  new Option('--systems <TEXT>', "only systems with TEXT in their names, such as 'rookery' or 'kafka-kraft'"),
  whole('--runs <N>', 'of each case, or pairs with --against', maxRuns),
  seconds('--seconds <N>', 'the length of a run'),
  seconds(
    '--warm-up <N>',
    'the longest warm-up for a case, in seconds (latency: the least for Kafka, and a quarter of it for Rookery)',
  ),
  whole('--rate <N>', 'records per second (latency: 1000; service: in place of the search)', 10_000_000),
  whole('--threads <N>', "Rookery's data.threads", 64),
  whole('--cpu-limit <N>', 'millicores for each node; needs Linux and root', 64_000),
  oneOf(
    '--ids <KIND>',
    "the crowd's client ids: shared (default), application (the same as the application's) or own (one for each connection)",
    ['shared', 'application', 'own'],
  ),
  setOption,
  checked(
    '--save <NAME>',
    'store the rows under NAME in bench/results; needs a machine that nothing else uses',
    'letters, digits, _ and -',
    (text) => /^[\w-]+$/.exec(text)?.[0],
  ),
  new Option('--resume', 'skip the rows that the file of --save has already'),
  new Option(
    '--against <DIR>',
    'also measure the checkout in DIR, or a commit; batches, start and throughput exit with 1 if this one is slower',
  ),
  oneOf('--peer <kafka>', 'Apache Kafka beside Rookery', ['kafka']),
  new Option('--peers-only', 'the peer without this checkout'),
  new Option('--kafka-jars <DIR>', 'in place of those of scripts/kafka-jars.sh'),
  new Option('--compare', 'required by failover'),
  new Option('--quick', 'for failover, one SIGKILL of the controller for each system; for instructions, no valgrind'),
  whole('--lanes <N>', 'all systems at the same time, with N clusters each; for cases that mostly wait', 16),
  new Option('--profile <DIR>', 'leave CPU profiles of the brokers in DIR'),
  new Option(
    '--dir <DIR>',
    "the place for a benchmark's data; by default the temporary directory, or /var/tmp if /tmp is in memory",
  ),
]

/** The help of the benchmark that `args` name, or of all. */
export function helpText(args: readonly string[]): string {
  const name = args.find((each) => Object.hasOwn(benchmarks, each))
  if (name !== undefined)
    return commandWith(`${name} [options]`, optionsOf(name)).description(benchmarks[name]!.summary).helpInformation()
  const all = Object.entries({ ...benchmarks, cloud: { summary: "a cloud's disks and distances" } })
  const list = all.map(([each, { summary }]) => `  ${(each || '(none)').padEnd(20)}${summary}`).join('\n')
  const usage = commandWith('[benchmark] [options]', options).helpInformation()
  return `${usage}\nBenchmarks:\n${list}\n\nWith a benchmark, --help lists its own options. bench/README.md has the methods.`
}

/** Reads the arguments after the program's name. Throws `UsageError`. */
export function parseOptions(args: readonly string[]): (BenchOptions & { readonly minStoredRuns: number }) | 'help' {
  const { values, names } = parse<Partial<BenchOptions>>(commandWith('', options), args)
  if (values.help) return 'help'
  const [name = ''] = names
  if (!Object.hasOwn(benchmarks, name)) {
    throw new UsageError(
      `No benchmark is named ${name}: expected ${Object.keys(benchmarks).slice(1).join(', ')}, cloud`,
    )
  }
  if (names.length > 1) throw new UsageError(`One benchmark at a time: ${names.join(' ')}`)
  checkCombination(
    name,
    options.flatMap((option) => (option.attributeName() in values ? option.name() : [])),
  )
  const [usualRuns, minStoredRuns] = benchmarks[name]!.runs?.(values) ?? [20, 5]
  const { runs = usualRuns } = values
  if (values.save !== undefined && runs < minStoredRuns) {
    throw new UsageError(`--runs ${runs}: expected a whole number from ${minStoredRuns} to ${maxRuns} with --save`)
  }
  return { ...values, name, runs, minStoredRuns }
}

function checkCombination(name: string, given: readonly string[]): void {
  if (name === 'failover' && !given.includes('compare'))
    throw new UsageError('failover needs --compare; add --quick for a short run')
  const allowed = optionsOf(name).map((option) => option.name())
  const needs: Readonly<Record<string, string>> = {
    'peers-only': 'peer kafka',
    'kafka-jars': 'peer kafka',
    resume: 'save',
  }
  const excludes: Readonly<Record<string, readonly string[]>> = {
    quick: name === 'failover' ? ['rows', 'runs', 'save'] : [],
    save: ['set'],
    against:
      name === 'applications'
        ? []
        : [
            'peer',
            'full',
            'profile',
            'resume',
            'threads',
            'set',
            // These two warm both builds up.
            ...(name === 'jobs' || name === 'processor-time' ? [] : ['warm-up']),
            ...(name === 'start' ? ['rows', 'seconds'] : []),
          ],
  }
  for (const flag of given) {
    if (!allowed.includes(flag)) {
      const command = `bench ${name} ${name === 'failover' ? '--compare' : ''}`.trim()
      throw new UsageError(`--${flag} means nothing to '${command}': expected --${allowed.join(', --')}`)
    }
    const [needed, excluded] = [needs[flag], excludes[flag]?.find((other) => given.includes(other))]
    if (excluded !== undefined) throw new UsageError(`--${flag} can't be used with --${excluded}`)
    if (needed !== undefined && !given.includes(needed.split(' ')[0]!))
      throw new UsageError(`--${flag} needs --${needed}`)
  }
}

function optionsOf(name: string): Option[] {
  const flags = [...benchmarks[name]!.flags.split(' '), 'dir']
  return options.filter((option) => flags.includes(option.name()))
}

function seconds(flags: string, help: string): Option {
  return checked(flags, help, 'a number above 0', (text) =>
    Number(text) > 0 && Number(text) < Infinity ? Number(text) : undefined,
  )
}
