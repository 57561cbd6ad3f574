/** The report of the types that the package's entry points export, by API Extractor. */
import { execFile } from 'node:child_process'
import { copyFile, mkdtemp, readFile, realpath, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { CompilerState, Extractor, ExtractorConfig, ExtractorLogLevel } from '@microsoft/api-extractor'

const root = join(import.meta.dirname, '../..')
const entryPoints = ['index', 'client', 'queue', 'vitest']

/** Whole files, by their path from the root. It takes some seconds. */
export async function surfaceTypes(): Promise<Record<string, string>> {
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'rookery-surface-')))
  try {
    await copyFile(join(root, 'package.json'), join(folder, 'package.json'))
    await symlink(join(root, 'node_modules'), join(folder, 'node_modules'), 'junction')
    // API Extractor brings its own, older TypeScript. So it reads the declarations of the build instead of the source.
    const tsc = [join(root, 'node_modules/typescript/bin/tsc'), '--project', 'tsconfig.build.json', '--outDir', folder]
    await promisify(execFile)(process.execPath, tsc, { cwd: root })
    const configs = entryPoints.map((name) => configOf(name, folder))
    const additionalEntryPoints = configs.map(({ mainEntryPointFilePath }) => mainEntryPointFilePath)
    const compilerState = CompilerState.create(configs[0]!, { additionalEntryPoints })
    const reports: Record<string, string> = {}
    for (const [index, name] of entryPoints.entries()) {
      extract(configs[index]!, compilerState)
      const report = await readFile(join(folder, `${name}.api.md`), 'utf8')
      reports[`surface/${name}.api.md`] = withoutMessageLayouts(withoutRemarks(report))
    }
    return reports
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}

function configOf(name: string, folder: string): ExtractorConfig {
  const mainEntryPointFilePath = join(folder, `${name}.d.ts`)
  const compilerOptions = { module: 'nodenext', target: 'esnext', lib: ['esnext'], types: ['node'], strict: true }
  const silent = { default: { logLevel: ExtractorLogLevel.None, addToApiReportFile: false } }
  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: join(folder, 'package.json'),
    configObject: {
      projectFolder: folder,
      mainEntryPointFilePath,
      newlineKind: 'lf',
      compiler: {
        overrideTsconfig: {
          compilerOptions: { ...compilerOptions, skipLibCheck: true },
          files: [mainEntryPointFilePath],
        },
      },
      apiReport: {
        enabled: true,
        reportFileName: name,
        reportFolder: folder,
        reportTempFolder: folder,
        // A type that an exported one refers to is public too, even without an export.
        includeForgottenExports: true,
      },
      // Only the compiler's errors count. The other messages are about TSDoc, which the comments don't use.
      messages: {
        compilerMessageReporting: { default: { logLevel: ExtractorLogLevel.Error } },
        extractorMessageReporting: silent,
        tsdocMessageReporting: silent,
      },
    },
  })
}

function extract(config: ExtractorConfig, compilerState: CompilerState): void {
  const errors: string[] = []
  Extractor.invoke(config, {
    compilerState,
    localBuild: true,
    messageCallback(message) {
      if (message.logLevel === ExtractorLogLevel.Error) errors.push(message.formatMessageWithLocation(root))
      message.handled = true
    },
  })
  if (errors.length > 0) throw new Error(errors.join('\n'))
}

/** A new doc comment must not change the report. */
function withoutRemarks(report: string): string {
  return report.replace(/^ *\/\/ (?:@public(?! @deprecated).*|\(undocumented\)|\(No @packageDocumentation.*)\n/gm, '')
}

/** `FaultyApi` is made of the keys of `apis`. The layouts of Kafka's messages under those keys are not public. */
function withoutMessageLayouts(report: string): string {
  const keysOnly = report.replace(/^const apis: \{\n.*?^\}/ms, (table) => {
    const keys = table.match(/(?<=^ {4}(?:readonly )?)\w+(?=:)/gm) ?? []
    return `const apis: {\n${keys.map((key) => `    ${key}: unknown;\n`).join('')}}`
  })
  const declarations = keysOnly.split('\n\n')
  const hiddenNameOf = (text: string) => /^(?:abstract )?(?:class|const|function|interface|type) (\w+)/.exec(text)?.[1]
  const used = new Set(declarations.filter((each) => hiddenNameOf(each) === undefined))
  // The loop also visits the declarations that it adds.
  for (const text of used) {
    const words = new Set(text.match(/\w+/g))
    for (const each of declarations) if (words.has(hiddenNameOf(each) ?? '')) used.add(each)
  }
  return declarations.filter((each) => used.has(each)).join('\n\n')
}
