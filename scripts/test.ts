// `npm test`: runs the quick tier. With a path or `--project`, it runs the matching files of any tier.
// Arguments such as ROOKERY_FIRST_SEED=7 set variables, which also works where npm has no POSIX shell.
import { parseCLI } from 'vitest/node'

const args: string[] = []
for (const arg of process.argv.splice(2)) {
  const [, name, value] = /^(ROOKERY_\w+)=(.*)$/.exec(arg) ?? []
  if (name === undefined) args.push(arg)
  else process.env[name] = value
}
const { filter, options } = parseCLI(['vitest', 'run', ...args.filter((arg) => arg !== '--help' && arg !== '-h')])
const tier = filter.length === 0 && options.project === undefined ? ['--project=quick*'] : []
process.argv.push('run', ...tier, ...args)
await import(new URL('vitest.mjs', import.meta.resolve('vitest/package.json')).href)
