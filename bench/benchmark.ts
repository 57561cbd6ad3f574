import type { Results } from './report/results.ts'
import type { View } from './report/table.ts'

/** The options of the command line; options.ts describes them. One that is left out is the benchmark's choice. */
export interface BenchOptions {
  readonly name: string
  readonly runs: number
  readonly full?: boolean
  readonly resume?: boolean
  readonly compare?: boolean
  readonly quick?: boolean
  readonly peersOnly?: boolean
  readonly rows?: string
  readonly columns?: string
  readonly systems?: string
  readonly save?: string
  readonly against?: string
  readonly kafkaJars?: string
  readonly profile?: string
  readonly dir?: string
  readonly seconds?: number
  readonly warmUp?: number
  readonly rate?: number
  readonly threads?: number
  readonly lanes?: number
  readonly cpuLimit?: number
  readonly ids?: 'shared' | 'application' | 'own'
  readonly peer?: 'kafka'
  readonly set?: readonly string[]
}

export interface Context extends BenchOptions {
  /** A temporary directory, which is removed at the end. */
  readonly directory: string
  readonly results: Results
}

/** The exports of a benchmark's index.ts. */
interface BenchmarkModule {
  /** Measures, and adds its figures to `results`. main.ts prints and stores them. */
  run(context: Context): Promise<void>
  /** `plainView` when left out. Null if `run` prints the results itself. */
  readonly view?: View | null
  /** The parent of `directory`, unless `--dir` names one. */
  defaultDirectory?(): string
}

export interface Benchmark {
  readonly summary: string
  /** The names of its options, beside `dir`, with blanks between them. */
  readonly flags: string
  /** The default of `--runs`, and the least that `--save` takes. */
  readonly runs?: (given: Partial<BenchOptions>) => readonly [usual: number, leastStored: number]
  load(): Promise<BenchmarkModule>
}
