/** Keeps private words out of the source's names, so that a word from Kafka or from the manual finds its code. */
import { parseAst } from 'rolldown/parseAst'
import type { SourceFile } from './source-files.ts'
import type { Findings } from './tidy-rules.ts'

interface RetiredWord {
  /** Matches the words of a name, in lower case and with a blank between them. */
  readonly word: RegExp
  readonly say: string
  /** The files in which the word has its proper meaning. */
  readonly properIn?: RegExp
}

const retired: readonly RetiredWord[] = [
  { word: /answer/, say: 'response, or result' },
  { word: /folder/, say: 'directory' },
  { word: /survey/, say: 'stats, or summary' },
  { word: /payer|\bbill/, say: 'account' },
  { word: /reviv/, say: 'retry' },
  { word: /kept.record/, say: 'state record' },
  { word: /\bfetchers\b/, say: 'leader links' },
  { word: /\bterms\b/, say: 'job options', properIn: /^src\/control-plane\// },
  {
    // Failing hardware and nodes, the tools that report on them, and injected faults.
    word: /\bfault/,
    say: 'bug, error or problem',
    properIn:
      /^src\/(?:storage\/|embedding\/|index\.ts|cli\/|http\/console\/|client\/engine\/(?:admin\/|index)|broker\/replication\/(?:log-errors|partition)\.ts|.*\/judge-copies)/,
  },
  {
    // Checks of whether a node, a link or a disk works.
    word: /\bprob(?:e|ing)/,
    say: 'metrics',
    properIn:
      /^src\/(?:cli\/|client\/|http\/console\/|control-plane\/(?:coordination|rpc|raft\/core)\/|.*\/(?:disk-room|letter-case|open-log-manager|log-manager|fence-notices|source-topics)\.ts)/,
  },
  {
    // An even distribution, or the range of a random delay.
    word: /\bspread/,
    say: 'sharded',
    properIn: /^src\/(?!broker\/(?:replication|node\/threads)\/)/,
  },
]

/** Keys that commands print as JSON, that the log shows, or that hosts store. */
const publishedKeys: ReadonlySet<string> = new Set(['folder', 'folders', 'operatorFolder', 'isInFolder'])

export function retiredWords(files: readonly SourceFile[]): Findings {
  const found = files.filter(({ path }) => path.startsWith('src/'))
  const violations = found.flatMap((file) => {
    const words = retired.filter(({ properIn }) => !properIn?.test(file.path))
    // Parsing every file would take seconds.
    const text = wordsOf(file.code)
    if (!words.some(({ word }) => word.test(text))) return []
    return [...namesIn(file)].flatMap((name) =>
      words.filter(({ word }) => word.test(wordsOf(name))).map(({ say }) => `${file.path}: has ${name}; say ${say}`),
    )
  })
  return { checked: found.length, violations }
}

const wordsOf = (name: string) => name.replaceAll(/(?<=[a-z\d])(?=[A-Z])|_/g, ' ').toLowerCase()

function namesIn({ path, text }: SourceFile): Set<string> {
  const names = new Set<string>()
  const visit = (node: unknown, role: string): void => {
    if (typeof node !== 'object' || node === null) return
    const { name } = node as { name?: unknown }
    const isKey = role === 'key' || role === 'property'
    if (typeof name === 'string' && !(isKey && publishedKeys.has(name))) names.add(name)
    for (const [key, child] of Object.entries(node)) visit(child, key)
  }
  visit(parseAst(text, { lang: path.endsWith('.tsx') ? 'tsx' : 'ts' }), 'program')
  return names
}
