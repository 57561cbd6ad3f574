import { expect, test } from 'vitest'
import type { ReachedHost, Wanted } from '../../../../src/cli/deploy/model.ts'
import { loginsOf } from '../../../../src/cli/deploy/node-logins.ts'
import { planDeploy } from '../../../../src/cli/deploy/plan.ts'
import { changesOf, healthy, outline, running, wantedWith, withB, withoutB } from './hosts.ts'

function withPassword(password: string): Wanted {
  const wanted = wantedWith()
  return {
    ...wanted,
    machines: wanted.machines.map((each) => ({ ...each, settings: each.settings.replaceAll('secret-n', password) })),
  }
}

/** Runs the first steps of a plan, and checks after each that every running node can log in to all others. */
function deploy(
  wanted: Wanted,
  hosts: ReachedHost[],
  users: Map<string, string>,
  count = Number.POSITIVE_INFINITY,
): void {
  const plan = planDeploy(wanted, hosts, healthy)
  if (plan.refusals !== undefined) throw new Error(plan.refusals.join())
  for (const step of plan.steps.slice(0, count)) {
    if (step.kind === 'password') users.set(step.login.name, step.login.password)
    if (step.kind === 'delete-user') users.delete(step.name)
    for (const { machine } of changesOf({ steps: [step], warnings: [] })) {
      const host = hosts[machine.nodeId - 1]!
      const files = { ...host.installed, settings: machine.settings }
      hosts[machine.nodeId - 1] = { ...host, node: 'ready', installed: files, deployed: files }
    }
    if (step.kind === 'await' || step.kind === 'verify') continue
    const nodes = hosts.flatMap(({ node, installed }) => (node === 'ready' ? loginsOf(installed.settings)! : []))
    for (const { own } of nodes) {
      expect(users.get(own.name)).toBe(own.password)
      for (const { accepted } of nodes) expect(accepted).toContainEqual(own)
    }
  }
}

test.each([
  ['the same folder', 'second', false],
  ['the same folder and a node down', 'second', true],
  ['the earlier password', 'secret-n', false],
  ['a third password', 'third', false],
])("a change of the nodes' password that stops in any round is finished by a run with %s", (_, password, isDown) => {
  for (let count = 0; count <= 20; count += 2) {
    const [hosts, users, wanted] = [[...running], new Map([['node', 'secret-n']]), withPassword(password)]
    deploy(withPassword('second'), hosts, users, count)
    if (isDown) hosts[1] = { ...hosts[1]!, node: 'down', listeningPorts: [] }
    deploy(wanted, hosts, users)
    expect([...users], `after ${count} steps`).toEqual([['node', password]])
    expect(outline(wanted, hosts)).toBe('')
  }
})

test("the nodes' new password is refused while a skipped node runs, and reaches that node later", () => {
  const wanted = { ...withPassword('second'), skipped: ['b'] }
  expect(outline(wanted, running)).toMatch(/^refused: .* lock out node 2/)
  expect(planDeploy(wanted, running, withoutB).refusals).toBeUndefined()
  const hosts = [...running]
  deploy(withPassword('second'), hosts, new Map([['node', 'secret-n']]))
  expect(outline(withPassword('second'), hosts.with(1, withB({ node: 'stalled' })[1]!), withoutB)).toBe(
    'restart-unready b, await b',
  )
})
