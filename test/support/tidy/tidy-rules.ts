import type { SourceFile } from './source-files.ts'

/** What a rule saw and what it found. A rule that looked at nothing proves nothing: callers check `checked`. */
export interface Findings {
  /** How many files or imports the rule looked at. */
  readonly checked: number
  /** Each begins with the path of the file at fault. */
  readonly violations: readonly string[]
}

/** Rows from the top. An import points to a lower row, and never sideways. */
type Rows = readonly (readonly string[])[]

/** The package's entry points, and the parts of src. */
const partRows: Rows = [
  ['vitest.ts'],
  ['index.ts', 'client.ts', 'queue.ts'],
  ['cli', 'embedding'],
  ['http'],
  ['broker'],
  ['operations'],
  ['client', 'control-plane'],
  ['storage'],
  ['foundation'],
]

/** The folders inside a part. A part that is not listed counts as one folder. */
const folderRows: Readonly<Record<string, Rows>> = {
  broker: [
    ['schema-registry'],
    ['node'],
    ['api', 'schedule'],
    ['coordinators/group', 'coordinators/share', 'coordinators/transaction'],
    ['coordinators/runtime', 'retention'],
    ['replication'],
  ],
  client: [['api', 'queue'], ['jobs'], ['engine']],
  'control-plane': [['coordination'], ['controller', 'security'], ['metadata', 'raft', 'rpc']],
  storage: [['tiered'], ['log']],
  foundation: [['network', 'cron'], ['protocol', 'schemas', 'config', 'telemetry'], ['platform', 'jobs'], ['base']],
}

/** Each folder that has a row, such as `storage/log` and `cli`. */
export const layeredFolders: readonly string[] = partRows
  .flat()
  .flatMap((part) => folderRows[part]?.flat().map((folder) => `${part}/${folder}`) ?? part)

/** The one file that may load Level. */
const levelAdapter = 'src/foundation/platform/real/disk/level-binding.ts'

/** Where effects happen: the platform itself, gRPC's own, and the programs around a node. */
const effectsAllowed = [
  'src/foundation/platform/',
  'src/control-plane/rpc/',
  'src/cli/',
  'src/http/',
  'src/broker/schema-registry/',
]

const effectModules =
  /^(?:node:)?(?:fs|fs\/promises|net|tls|dns|dns\/promises|dgram|http|http2|https|worker_threads|child_process|cluster|timers|timers\/promises|perf_hooks|os)$/

/** Names that reach the world without an import, or whatever the import is called. */
const effectCalls: readonly (readonly [name: string, pattern: RegExp])[] = [
  ['Date.now', /\bDate\s*\.\s*now\b/],
  ['new Date()', /\bnew\s+Date\s*(?:\(\s*\)|(?![\w\s(]))/],
  ['performance.now', /\bperformance\s*\.\s*(?:now|timeOrigin|timerify|mark|measure|eventLoopUtilization)\b/],
  ['process.hrtime', /\bprocess\s*\.\s*hrtime\b/],
  ['process.env', /\bprocess\s*\.\s*env\b/],
  ['Math.random', /\bMath\s*\.\s*random\b/],
  ['crypto.randomUUID', /\brandomUUID\b/],
  ['random bytes of crypto', /\b(?:randomBytes|randomInt|randomFill|randomFillSync|getRandomValues)\b/],
  ['setTimeout', /\bsetTimeout\b/],
  ['setInterval', /\bsetInterval\b/],
  ['setImmediate', /\bsetImmediate\b/],
  ['AbortSignal.timeout', /\bAbortSignal\s*\.\s*timeout\b/],
  ['fetch of the web', /(?<![.\w$#])(?<!function )fetch\s*\(\s*['"`]/],
]

/** What node:zlib does at once; the rest runs in the thread pool or is a stream. */
const synchronousZlib = /^(?:\w+Sync|crc32|constants)$/

const inSource = (files: readonly SourceFile[]) => files.filter((file) => file.path.startsWith('src/'))

/** `src/storage/log/index.ts` is in `storage/log`; the folder of `src/index.ts` is `index.ts`. Undefined without a row. */
const folderOf = (path: string) => layeredFolders.find((folder) => `${path}/`.startsWith(`src/${folder}/`))

/** True if the folder `other` lies below `own`: in a lower part, or in a lower row of the same part. */
function isBelow(other: string, own: string): boolean {
  const [[part = '', ...inside], [otherPart = '', ...otherInside]] = [own.split('/'), other.split('/')]
  const rowOf = (rows: Rows, name: string) => rows.findIndex((row) => row.includes(name))
  if (part !== otherPart) return rowOf(partRows, otherPart) > rowOf(partRows, part)
  return rowOf(folderRows[part]!, otherInside.join('/')) > rowOf(folderRows[part]!, inside.join('/'))
}

/** An import from one folder to another points to a lower row. */
export function layering(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  let checked = 0
  for (const file of inSource(files)) {
    const own = folderOf(file.path)
    if (own === undefined) violations.push(`${file.path}: its folder has no row`)
    for (const { target, relative } of file.imports) {
      if (!relative) continue
      checked++
      const other = folderOf(target)
      if (!target.startsWith('src/')) violations.push(`${file.path}: imports ${target}, which is no source`)
      else if (own !== undefined && other !== undefined && other !== own && !isBelow(other, own))
        violations.push(`${file.path}: imports ${target}, but ${other} is not below ${own}`)
    }
  }
  return { checked, violations }
}

/** An import into another folder names a face: the `index.ts` of that folder or of a folder inside it. */
export function faces(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  let checked = 0
  for (const file of inSource(files)) {
    for (const { target, relative } of file.imports) {
      if (!relative || folderOf(target) === folderOf(file.path)) continue
      checked++
      if (!target.endsWith('/index.ts')) violations.push(`${file.path}: imports ${target} past its face`)
    }
  }
  return { checked, violations }
}

/** Mirror, backup and refill reach each other and `copy/` only through a face, and nothing there imports the mirror. */
export function procedures(files: readonly SourceFile[]): Findings {
  const partOf = (path: string) => /^src\/operations\/(copy|mirror|backup|refill)\//.exec(path)?.[1]
  const allowed: Readonly<Record<string, readonly string[]>> = {
    copy: [],
    mirror: ['copy'],
    refill: ['copy'],
    // A backup asks the brokers for set-aside logs before it takes a topic for deleted.
    backup: ['copy', 'refill'],
  }
  const found = files.filter(({ path }) => partOf(path) !== undefined)
  const violations = found.flatMap(({ path, imports }) => {
    const faces = allowed[partOf(path)!]!.map((part) => `src/operations/${part}/index.ts`)
    return imports
      .filter(({ target }) => ![undefined, partOf(path)].includes(partOf(target)) && !faces.includes(target))
      .map(({ target }) => `${path}: imports ${target}; shared code belongs behind operations/copy/index.ts`)
  })
  return { checked: found.length, violations }
}

/** A face says what it is, in a comment at its top of three lines or more, and names what it exports. */
export function faceHeaders(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  const found = inSource(files).filter(
    ({ path }) => path === 'src/index.ts' || path === `src/${folderOf(path)}/index.ts`,
  )
  for (const file of found) {
    const header = /^\/\*\*[\s\S]*?\*\//.exec(file.text)?.[0] ?? ''
    if (header.split('\n').length < 3)
      violations.push(`${file.path}: does not begin with a comment that says what it is`)
    if (/\bexport\s*\*/.test(file.code)) violations.push(`${file.path}: exports *; name what is exported`)
  }
  return { checked: found.length, violations }
}

/** No files import each other in a circle. Type imports count too. */
export function cycles(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  const byPath = new Map(inSource(files).map((file) => [file.path, file]))
  const done = new Set<string>()
  const open: string[] = []
  const visit = (file: SourceFile): void => {
    const again = open.indexOf(file.path)
    if (again >= 0) violations.push(`${file.path}: imports itself: ${[...open.slice(again), file.path].join(' -> ')}`)
    if (again >= 0 || done.has(file.path)) return
    open.push(file.path)
    for (const { target } of file.imports) {
      const next = byPath.get(target)
      if (next !== undefined) visit(next)
    }
    open.pop()
    done.add(file.path)
  }
  for (const file of byPath.values()) visit(file)
  return { checked: byPath.size, violations }
}

const maxLines = 1100

/** No source file is longer than `maxLines`. */
export function longFiles(files: readonly SourceFile[]): Findings {
  const found = inSource(files)
  const long = found.filter(({ text }) => text.trimEnd().split('\n').length > maxLines)
  return { checked: found.length, violations: long.map(({ path }) => `${path}: has more than ${maxLines} lines`) }
}

/** bench/ builds on the tests' harness. No file that it imports, directly or through others, may import bench/. */
export function benchImports(files: readonly SourceFile[]): Findings {
  const isBench = (path: string) => path.startsWith('bench/')
  const importsOf = new Map(files.map(({ path, imports }) => [path, imports]))
  const reached = new Set([...importsOf.keys()].filter(isBench))
  const violations: string[] = []
  for (const path of reached) {
    for (const { target } of importsOf.get(path) ?? []) {
      if (isBench(target) && !isBench(path))
        violations.push(`${path}: imports ${target}, although bench/ depends on it`)
      reached.add(target)
    }
  }
  return { checked: reached.size, violations }
}

/** Calls that destroy the contents of a path, with the files that may make them. */
const destructiveCalls: readonly (readonly [name: string, pattern: RegExp, allowed: RegExp])[] = [
  [
    'a removal or rename',
    /\b#?[fF]iles\s*\.\s*(?:remove|removeDirectory|rename|renameSync)\b/,
    // The others remove a temporary file or marker of their own, under a fixed name. `operations/backup/format/` names a backup's files.
    /^src\/(?:storage\/log\/(?:own-files|journal\/.*)|foundation\/platform\/(?:replace-file|disk-room|directory-store)|control-plane\/coordination\/raft\/(?:metadata-directory|node-mark)|control-plane\/raft\/storage\/(?:level-store|kept-logs))\.ts$/,
  ],
  // The embedding removes directories from `makeTemporaryDirectory`.
  ['a recursive removal', /\.\s*removeTree\b/, /^src\/(?:index\.ts|embedding\/|foundation\/platform\/memory\/)/],
  [
    'a truncation',
    /\.\s*truncate(?:Sync)?\s*\(/,
    /^src\/(?:foundation\/platform\/|storage\/log\/(?:segments\/|journal\/|integrity\/(?:torn-tail|cut-records)|directory\/moving\/directory-copy|cleaning\/cleaned-segment))/,
  ],
  [
    'a destructive call of node:fs',
    /(?<![.\w#])(?:fs\s*\.\s*)?(?:rm|rmdir|unlink|rename|f?truncate|writeFile|cp|copyFile)(?:Sync)?\s*\(|\bcreateWriteStream\b/,
    // Profiles are in the command line's own directory, and need file modes, which the platform lacks.
    /^src\/(?:foundation\/platform\/real\/disk\/(?:files|directory-lock)|cli\/local-files\/private-files)\.ts$/,
  ],
]

/** Users keep files beside Rookery's, so only `log/own-files.ts` removes or renames in a log directory. */
export function removals(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  const found = inSource(files)
  for (const { path, code, imports } of found) {
    const hasFs = imports.some(({ target }) => /^(?:node:)?fs(?:\/promises)?$/.test(target))
    for (const [name, pattern, allowed] of destructiveCalls) {
      if (allowed.test(path) || (name.endsWith('node:fs') && !hasFs)) continue
      if (pattern.test(code)) violations.push(`${path}: has ${name}; use log/own-files.ts`)
    }
  }
  return { checked: found.length, violations }
}

/** Calls that change a replica's state or remove its records, with the files that may make them. */
const guardedCalls: readonly (readonly [advice: string, pattern: RegExp, allowed: RegExp])[] = [
  [
    "changes a directory's state; that belongs in log/directory/",
    // `write` and `empty` are methods of the tiered store's deletion marks.
    /\b(?:marks\s*\.\s*(?!(?:get|names|write|empty)\b)\w+|notes\s*\.\s*set)\s*\(|\.\s*(?:isConfigured|wantedConfig|damage|scrubbedMs) =[^=]/,
    // `log repair` works on a stopped node.
    /^src\/storage\/log\/(?:directory\/|integrity\/offline-repair)/,
  ],
  [
    'removes records; that belongs in log/removal/',
    /\bstore\s*\.\s*(?:removeFirst|truncateTo|startAfresh|replace)\s*\(|(?<!function )\bcutPartition\s*\(/,
    /^src\/storage\/log\/(?:removal\/|integrity\/offline-repair)/,
  ],
  [
    "removes a segment's files; that belongs in log/removal/",
    /\.\s*(?:remove\(\)|renameToDeleted\s*\()/,
    // A start finishes interrupted removals, and cuts a torn tail.
    /^src\/storage\/log\/(?:segments\/|partition-loader|integrity\/torn-tail)/,
  ],
  [
    "removes a partition's directory; that belongs in log/removal/",
    /(?<!function )\bremoveOwnDirectory\s*\(|\.\s*remove(?:Folder|Unsynced)\s*\(/,
    // The others remove copies: those of a move, and saved records that the log has again.
    /^src\/storage\/log\/(?:removal\/|directory\/(?:log-directory|loader|moving\/)|integrity\/cut-records)/,
  ],
  [
    'deletes from the tiered store; that belongs in tiered/expiry.ts, behind log/removal/',
    /(?<!#)\bstore\s*\.\s*delete\s*\(/,
    // The uploads of a deleted generation have no log to ask. The last three delete marks, states and probes, but no records.
    /^src\/storage\/tiered\/(?:expiry|deletion-marks|uploader|history-check|tiered-storage)\.ts/,
  ],
]

/** In `log/` and `tiered/`, one folder owns the state of replicas, and one removes records. Other folders can't reach these calls. */
export function owners(files: readonly SourceFile[]): Findings {
  const found = files.filter(({ path }) => /^src\/(?:storage|broker\/node\/tiering)\//.test(path))
  const violations = found.flatMap(({ path, code }) =>
    guardedCalls
      .filter(([, pattern, allowed]) => pattern.test(code) && !allowed.test(path))
      .map(([advice]) => `${path}: ${advice}`),
  )
  return { checked: found.length, violations }
}

/** Clocks, randomness, timers, files and sockets are reached through the platform's ports. */
export function effects(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  const found = inSource(files).filter((file) => !effectsAllowed.some((allowed) => file.path.startsWith(allowed)))
  for (const file of found) {
    for (const [name, pattern] of effectCalls) {
      if (pattern.test(file.code)) violations.push(`${file.path}: uses ${name}`)
    }
    for (const { target, typeOnly, names } of file.imports) {
      if (!typeOnly && effectModules.test(target)) violations.push(`${file.path}: imports ${target}`)
      if (!/^(?:node:)?zlib$/.test(target)) continue
      const calls = [...file.code.matchAll(/\bzlib(?:\(\))?\s*\.\s*(\w+)/g)].map((match) => match[1]!)
      const wrong = [...names, ...calls].filter((each) => !synchronousZlib.test(each))
      if (!typeOnly && wrong.length > 0) violations.push(`${file.path}: uses ${wrong.join(', ')} of zlib`)
    }
  }
  return { checked: found.length, violations }
}

/** gRPC stays in rpc/, Level in its adapter. */
export function confinedPackages(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  const found = inSource(files)
  for (const file of found) {
    for (const { target } of file.imports) {
      if (target.startsWith('@grpc/') && folderOf(file.path) !== 'control-plane/rpc') {
        violations.push(`${file.path}: imports ${target} outside src/control-plane/rpc`)
      }
      if (/^(?:level|classic-level|abstract-level)$/.test(target) && file.path !== levelAdapter) {
        violations.push(`${file.path}: imports ${target} outside ${levelAdapter}`)
      }
    }
  }
  return { checked: found.length, violations }
}

/** Every source file is used by the package, the program, a test or a benchmark. */
export function deadFiles(files: readonly SourceFile[]): Findings {
  const byPath = new Map(files.map((file) => [file.path, file]))
  const isRoot = ({ path }: SourceFile) =>
    [
      'src/index.ts',
      'src/queue.ts',
      'src/client.ts',
      'src/vitest.ts',
      'src/cli/main.ts',
      'src/cli/deploy/agent/main.ts',
      'src/http/console/page/main.tsx',
    ].includes(path) || !path.startsWith('src/')
  const reached = new Set<string>()
  const pending = files.filter(isRoot)
  for (let file = pending.pop(); file !== undefined; file = pending.pop()) {
    if (reached.has(file.path)) continue
    reached.add(file.path)
    for (const { target } of file.imports) {
      const next = byPath.get(target)
      if (next !== undefined) pending.push(next)
    }
  }
  const found = inSource(files)
  const dead = found.filter((file) => !reached.has(file.path))
  return { checked: found.length, violations: dead.map((file) => `${file.path}: nothing imports it`) }
}

/** Nothing is left from a session of debugging. */
export function leftovers(files: readonly SourceFile[]): Findings {
  const violations: string[] = []
  const report = (file: SourceFile, what: string) => violations.push(`${file.path}: has a leftover ${what}`)
  for (const file of files) {
    if (/\bdebugger\b\s*;?\s*$/m.test(file.code)) report(file, 'debugger')
    if (/\b(?:test|it|describe)\s*\.\s*only\b/.test(file.code)) report(file, '.only')
    if (!file.path.startsWith('src/')) continue
    const isProgram = file.path.startsWith('src/cli/')
    if (!isProgram && /(?<![.\w$])console\s*\.\s*\w+\s*\(/.test(file.code)) report(file, 'console call')
    if (/\b(?:TODO|FIXME|XXX)\b/.test(file.text)) report(file, 'note to do something')
  }
  return { checked: files.length, violations }
}

/** A command of ours, up to a value that a template or `+` puts into it. */
const commandWithValue =
  /(?<!suggested`)\brookery [a-z][a-z-]*(?: [\w=-]+(?:\.[\w=-]+)*)*(?: ?['"]?\$\{|[ =]['"`] \+ \w)/g

/** Clients choose names, and operators paste commands. Only `suggested` puts a value into a command. */
export function suggestedCommands(files: readonly SourceFile[]): Findings {
  const found = inSource(files)
  const violations = found.flatMap(({ path, code }) =>
    Array.from(code.matchAll(commandWithValue), ([text]) => `${path}: builds "${text}" without the tag suggested`),
  )
  return { checked: found.length, violations }
}
