import { resolve } from 'node:path'
import { Option } from 'commander'
import { checked, commandWith, oneOf, parse, setOption, UsageError, whole } from '../flags.ts'

const usage = 'cloud [START OF A NAME...] [options]'
const options = [
  new Option('--list', 'print the cases').default(false),
  whole('--runs <N>', 'of each case. The last line of a case has the medians', 99).default(1),
  new Option('--systems <LIST>', 'rookery, kafka or rookery,kafka. Kafka runs only in cases with one node')
    .argParser(systemsOf)
    .default(['rookery'], 'rookery'),
  oneOf('--disk <gp3|p10>', 'for the cases that name no disk', ['gp3', 'p10']).default('gp3'),
  oneOf('--fs <xfs|ext4>', 'the file system', ['xfs', 'ext4']).default('xfs'),
  new Option('--no-burst', 'the disks never exceed their caps; otherwise they save up 0.1 s'),
  share(
    '--cluster-caps <SHARE>',
    'multiplies the caps in cases with three nodes, such as 0.5 where the processor is the limit',
  ),
  path('--checkout <DIR>', 'measure the built checkout in DIR; this one, freshly bundled, when left out'),
  setOption,
  share(
    '--scale <SHARE>',
    'multiplies sizes and durations, such as 0.1 to try a case. Such figures compare with nothing',
  ),
  path('--keep <DIR>', 'leave the output of the nodes in DIR'),
  path('--kafka-jars <DIR>', 'in place of those of scripts/kafka-jars.sh'),
]

export const help = commandWith(usage, options).description('Runs all cases when no name is given.').helpInformation()

export type System = 'rookery' | 'kafka'

/** The options of `help`. Paths are absolute. */
export interface CloudOptions {
  readonly names: readonly string[]
  readonly list: boolean
  readonly runs: number
  readonly systems: readonly System[]
  readonly disk: 'gp3' | 'p10'
  readonly fileSystem: 'xfs' | 'ext4'
  readonly hasBurst: boolean
  readonly clusterCaps: number
  readonly checkout: string | undefined
  /** Lines of a settings file. */
  readonly settings: readonly string[]
  readonly scale: number
  readonly keep: string | undefined
  readonly kafkaJars: string | undefined
}

/** Reads the arguments after `cloud`. Throws `UsageError`. */
export function parseCloudOptions(args: readonly string[]): CloudOptions | 'help' {
  type Values = Omit<CloudOptions, 'names' | 'fileSystem' | 'hasBurst' | 'settings'> & {
    fs: CloudOptions['fileSystem']
    burst: boolean
    set?: string[]
  }
  const { values, names } = parse<Values>(commandWith(usage, options), args)
  if (values.help) return 'help'
  const { fs: fileSystem, burst: hasBurst, set: settings = [], ...rest } = values
  return { ...rest, names, fileSystem, hasBurst, settings }
}

function systemsOf(list: string): System[] {
  return [...new Set(list.split(','))].map((name) => {
    if (name === 'rookery' || name === 'kafka') return name
    throw new UsageError(`--systems ${name}: expected rookery or kafka`)
  })
}

function share(flags: string, description: string): Option {
  const read = (text: string) => (Number(text) >= 0.01 && Number(text) <= 1 ? Number(text) : undefined)
  return checked(flags, description, 'a number from 0.01 to 1', read).default(1)
}

function path(flags: string, description: string): Option {
  return new Option(flags, description).argParser((text) => resolve(text))
}
