/** `rookery users add --client-settings`. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { rookery } from '../../../support/processes/rookery-process.ts'
import { startTeams } from '../../../support/security/teams.ts'

async function start(options?: Parameters<typeof startTeams>[0]) {
  const teams = await startTeams(options)
  const config = (file: string) => ['--command-config', join(teams.path, file)]
  const line = (name: string, folder: string) => ['users', 'add', name, '--client-settings', join(teams.path, folder)]
  return {
    ...teams,
    add: (name: string, folder: string, password: string) =>
      rookeryInProcess(...line(name, folder), '--password', password, ...config('admin.properties')),
    addWithInput: (name: string, folder: string, input: string) =>
      rookery([...line(name, folder), ...config('admin.properties')], { input }),
    logsIn: async (file: string) => (await rookeryInProcess('topics', 'list', ...config(file))).code === 0,
  }
}

test('client settings hold any password, and replace no file', async () => {
  const { add, logsIn } = await start()
  expect(await add('shop', '', 'a')).toMatchObject({ code: 2, stderr: expect.stringContaining('is in use') })
  expect((await add('shop', 'shop', 'a"\\=é#;\\u\\')).stdout).toContain('User shop added')
  for (const name of ['java', 'librdkafka']) expect(await logsIn(`shop/${name}.properties`), name).toBe(true)
})

test("a new user's password is random, since standard input may be a loop's list, and an existing user's is read", async () => {
  const { addWithInput } = await start()
  expect((await addWithInput('alice', 'alice', 'bob\ncarol\n')).stdout).toContain('with a random password')
  expect((await addWithInput('red', 'red', 'secret\n')).stdout).toContain('Password of red stays')
})

test("only --password replaces an existing user's password, and the command says so", async () => {
  const { add, addWithInput, logsIn } = await start()
  const refusal = (text: string) => ({ code: 2, stderr: expect.stringContaining(text) })
  expect(await addWithInput('red', 'red', '')).toMatchObject(refusal('would lock its clients out'))
  expect(await addWithInput('red', 'red', 'secrte\n')).toMatchObject(refusal('nothing was changed'))
  expect(await logsIn('red.properties')).toBe(true)
  expect(await add('red', 'red', 'other')).toMatchObject({
    stdout: expect.stringContaining('Password of red changed'),
    stderr: expect.stringContaining('are locked out'),
  })
  await expect.poll(() => logsIn('red/java.properties')).toBe(true)
})
