import { globSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { generatedFiles, withGeneratedParts } from '../../scripts/generate-docs.ts'
import { guidePages, manualPages, readmeExamples, root } from '../support/manual/readme.ts'
import { layeredFolders } from '../support/tidy/tidy-rules.ts'
import { testFilesOf, tiers } from '../tiers.ts'

const documents = manualPages()
const forContributors = ['CONTRIBUTING.md', 'bench/README.md'].map((name) => ({ name, text: page(name) }))

const parts = readdirSync(join(root, 'src'), { withFileTypes: true }).flatMap((each) =>
  each.isDirectory() ? each.name : [],
)

/** `rookery init`, `rookery deploy` and `npm run package` write them. */
const initFiles = ['operator/deploys.txt', 'files.txt', 'install.sh', 'users.txt']

describe.each([...documents, ...forContributors])('$name', ({ name, text }) => {
  test('has what the code says of APIs, commands, settings and metrics; `npm run docs` writes it anew', () => {
    expect(text).toBe(withGeneratedParts(name, text))
  })

  test('names only files and folders that exist', () => {
    const paths = [...codeSpans(text)].filter(
      (span) => isPath(span) && !initFiles.includes(span) && !text.includes(` file=${span}\n`),
    )
    expect(paths.filter((path) => !pathRoots.some((pathRoot) => exists(join(root, pathRoot, path))))).toEqual([])
  })

  test('links only to files and headings that exist', () => {
    expectLiveLinks(name, text)
  })

  test('names only tests that exist', () => {
    for (const { file, title } of namedTests(text)) {
      expect(readFileSync(join(root, 'test', file), 'utf8'), `${file}: ${title}`).toContain(title)
    }
  })
})

test.each(Object.entries(generatedFiles()))('%s is up to date; `npm run docs` writes it anew', (name, text) => {
  expect(page(name)).toBe(text)
})

test.each(['CHANGELOG.md', 'examples/order-service/README.md', 'examples/mail-service/README.md'])(
  '%s has no dead link',
  (name) => {
    expectLiveLinks(name, page(name))
  },
)

test('the manual installs the files of the version in package.json', () => {
  const text = [...documents.map((each) => each.text), page('scripts/client-readme.md')].join('\n')
  const versions = text.match(/(?<=\brookery-(client-)?)[\d[*][^\s-]*?(?=\.tgz|-linux)/g)
  expect([...new Set(versions)]).toEqual([JSON.parse(page('package.json')).version])
})

test('the guarantees page names no file that only the long run has', () => {
  const named = page('docs/guarantees.md').match(/[\w./-]+\.test\.ts/g)!
  expect(testFilesOf(tiers.long).filter((path) => named.includes(path.slice('test/'.length)))).toEqual([])
})

test('what is taken for a path, or for the name of a test, in the documents', () => {
  const spans = ['log/segment.ts', 'log/', '.ci/', 'a.b', '--json', '<topic>-<partition>/', 'README.md']
  expect(spans.filter(isPath)).toEqual(['log/segment.ts', 'log/', '.ci/', 'README.md'])
  expect([...namedTests('`unit/a.test.ts`: "does\nthis"')]).toEqual([{ file: 'unit/a.test.ts', title: 'does this' }])
})

test('every page is linked from README, the index or the overview of the internals', () => {
  const indexes = ['README.md', 'docs/README.md', 'docs/internals/overview.md']
  const linked = [...indexes, ...indexes.flatMap((name) => links(name, page(name)).map(({ path }) => path))]
  expect(documents.map(({ name }) => name).filter((name) => !linked.includes(name))).toEqual([])
})

describe('every command in the guides runs in a test', () => {
  const testCode = globSync('test/**/*.ts', { cwd: root })
    .filter((name) => !name.endsWith('docs.test.ts'))
    .map(page)
    .filter((code) => /manual\/(?:readme|runbook)\.ts'/.test(code))
    .join('\n')
  const runLines = [
    ...readmeExamples().flatMap(({ code }) => code.split('\n')),
    ...Array.from(testCode.matchAll(/inlineCommand\('([^']+)'\)/g), ([, command = '']) => command),
  ]

  test.each(guidePages())(
    'each block of code in $name has a mark, as in ```sh backup; output is ```text',
    ({ text }) => {
      const openings = (text.match(/^ *```.*/gm) ?? []).filter((_, index) => index % 2 === 0)
      expect(openings.filter((opening) => !/^```(?:text|\w+ \S+)$/.test(opening))).toEqual([])
    },
  )

  test('a test takes each marked block by its mark', () => {
    const marks = readmeExamples().map(({ mark }) => mark)
    expect(marks.filter((mark) => !takesExample(testCode, mark))).toEqual([])
  })

  test.each(guidePages())(
    'each command in the text of $name is in a block, or a test has it from inlineCommand',
    ({ text }) => {
      const commands = [...codeSpans(text)].filter((span) =>
        /^(?:rookery|np[mx]|docker|helm|kubectl|prometheus) /.test(span),
      )
      expect(commands.filter((command) => !runLines.some((line) => runs(line, command)))).toEqual([])
    },
  )

  test('a mere mention of a mark, another subcommand or a missing option does not count', () => {
    expect(["run('add', broker)", "['add']", "run('add-all')"].map((code) => takesExample(code, 'add'))).toEqual([
      true,
      false,
      false,
    ])
    const commands = ['rookery brokers drain ID --execute', 'rookery brokers remove 4', 'rookery brokers drain --json']
    expect(commands.map((command) => runs('rookery brokers drain 4 --execute', command))).toEqual([true, false, false])
  })
})

test("CONTRIBUTING.md's examples are tests that run", () => {
  expect(page('CONTRIBUTING.md')).toContain(page('test/integration/cluster/killed-process.long.test.ts'))
  expect(page('CONTRIBUTING.md')).toContain(page('test/smoke/leader-failover.test.ts'))
})

test("the overview names every part of src, and a part's page names each of its folders", () => {
  const lacking = (name: string, folders: readonly string[]) =>
    folders.filter((folder) => ![...codeSpans(page(name))].includes(`${folder}/`))
  expect(lacking('docs/internals/overview.md', parts)).toEqual([])
  for (const part of parts) {
    const inside = layeredFolders.flatMap((folder) =>
      folder.startsWith(`${part}/`) ? folder.slice(part.length + 1) : [],
    )
    expect(lacking(`src/${part}/README.md`, inside), part).toEqual([])
  }
})

test.each(parts)('src/%s/README.md has no dead link', (part) => {
  expectLiveLinks(`src/${part}/README.md`, page(`src/${part}/README.md`))
})

test('each invariant names the test behind it', () => {
  const rows = page('docs/internals/invariants.md')
    .split('\n')
    .filter((line) => /^\| (?!Invariant |---)/.test(line))
  expect(rows.length).toBeGreaterThan(0)
  expect(rows.filter((row) => [...namedTests(row)].length === 0)).toEqual([])
})

/** Paths are said from the root, or from src/ or test/. */
const pathRoots = ['', 'src', 'test']

/** The texts between backticks, of lines that are not in a block of code. */
function* codeSpans(text: string): Iterable<string> {
  for (const [, span = ''] of text.replace(/^```[\s\S]*?^```$/gm, '').matchAll(/`([^`\n]+)`/g)) yield span
}

/** A test names a file's block anywhere, and any other block as the first argument of a call. */
function takesExample(code: string, mark: string): boolean {
  if (mark.startsWith('file=')) return code.includes(`'${mark}'`) || code.includes(`'${mark.slice('file='.length)}'`)
  return code.includes(`('${mark}'`) || code.includes(`runRunbook('${mark.replace(/^runbook-/, '')}'`)
}

/** True if `line` has the program, the subcommands and the options of `command`. Their values may differ. */
function runs(line: string, command: string): boolean {
  const name = /^[a-z]+(?: [a-z][a-z-]*(?= |$))*/.exec(command)![0]
  const options = command.match(/(?<= )--?[a-z][\w.-]*/gi) ?? []
  return [name, ...options].every((part) => ` ${line.replaceAll('=', ' ')} `.includes(` ${part} `))
}

function isPath(span: string): boolean {
  return /^\.?[\w-]+(?:[./][\w-]+)*\.(?:ts|cjs|sh|md|txt)$/.test(span) || /^(?:[\w.-]+\/)+$/.test(span)
}

/** `` `simulation/storage/log/crash.test.ts`: "after a power loss" `` names a test by its file and a part of its title. */
function* namedTests(text: string): Iterable<{ readonly file: string; readonly title: string }> {
  for (const [, file = '', title = ''] of text.matchAll(/`([\w/.-]+\.test\.ts)`:\s+"([^"]+)"/g))
    yield { file, title: title.replace(/\s+/g, ' ') }
}

function page(name: string): string {
  return readFileSync(join(root, name), 'utf8')
}

/** A page's links within the repository, with paths from its root. */
function links(name: string, text: string) {
  return [...text.matchAll(/\]\((?![a-z]+:)([^)#]*)(?:#([^)]*))?\)/g)].map(([, target, anchor]) => ({
    path: target ? join(dirname(name), target) : name,
    anchor,
  }))
}

function expectLiveLinks(name: string, text: string): void {
  for (const { path, anchor } of links(name, text)) {
    expect(exists(join(root, path)), path).toBe(true)
    if (anchor !== undefined) expect(anchorsOf(page(path)), path).toContain(anchor)
  }
}

function anchorsOf(text: string): string[] {
  return [...text.matchAll(/^#+ (.*)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  )
}

function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined
}
