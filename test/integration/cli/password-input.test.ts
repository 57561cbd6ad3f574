import { expect, test } from 'vitest'
import { runProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const module = new URL('../../../src/cli/terminal/password-input.ts', import.meta.url)
const reader = [
  process.execPath,
  '-e',
  `import('${module}').then(async (each) => console.log(String(await each.readPipedPassword())))`,
]

test.each([
  [
    "leaves a loop's list to the loop",
    'printf "a\\nb\\n" >list; { read a; "$@"; cat; } <list',
    'undefined\nb\n',
    /not read/,
  ],
  ['reads a file of one line', 'printf "tea\\r\\n\\n" >one; "$@" <one', 'tea\n', /^$/],
  ['reads a pipe, and says so', 'echo tea | "$@"', 'tea\n', /was read to its end/],
])('a command that may get a password %s', async (_, script, stdout, remark) => {
  await using folder = await temporaryFolder()
  const outcome = await runProgram('sh', ['-c', script, 'sh', ...reader], { cwd: folder.path })
  expect(outcome).toMatchObject({ stdout, stderr: expect.stringMatching(remark) })
})
