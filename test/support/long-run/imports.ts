/** Finds the test files that have long tests. Asking vitest would load every test file, which takes minutes. */
import { readFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'

/** Each way in which vitest takes the tag, also under a condition. */
export const longTag = /\btags(?::| =)(?:\s*\[[^\]]*|.*)['"`]long['"`]|@module-tag\s+long\b/

/** The files that match `pattern`, or that import a module of test/ that does, through any chain of imports. */
export function filesThatLoad(root: string, files: readonly string[], pattern: RegExp): string[] {
  const modules = new Map<string, { readonly matches: boolean; readonly imports: readonly string[] }>()
  const read = (path: string) => {
    const code = readFileSync(path, 'utf8')
    const imports = [...code.matchAll(/^(?:import (?:[^'\n]* from )?|(?:export .*)?\} from )'(\.[^']*\.ts)'$/gm)]
      .map(([, target]) => join(dirname(path), target!))
      .filter((target) => target.startsWith(join(root, 'test') + sep))
    return { matches: pattern.test(code), imports }
  }
  return files.filter((file) => {
    const loaded = new Set([join(root, file)])
    for (const path of loaded) {
      const module = modules.get(path) ?? read(path)
      modules.set(path, module)
      if (module.matches) return true
      for (const target of module.imports) loaded.add(target)
    }
    return false
  })
}
