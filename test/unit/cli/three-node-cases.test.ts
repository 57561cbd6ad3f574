/** A command that was only ever tried on one broker may fail on any real cluster. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { cases, withoutCase } from '../../integration/cli/three-nodes/cases.ts'

const read = (path: string) => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')

const names = new Set(read('surface/commands.txt').match(/(?<=^rookery )[a-z][a-z-]*(?: [a-z][a-z-]*)*/gm))
const commands = [
  ...names.values().filter((name) => !names.values().some((other) => other.startsWith(`${name} `))),
  ...read('src/cli/kafka-tools/run.ts').match(/(?<=^ {2}\[')kafka-[a-z-]+/gm)!,
]

test("every command, and each of Kafka's tools, has a case on three nodes or a reason why not", () => {
  expect(commands).toEqual(expect.arrayContaining(['brokers log-level', 'cluster', 'kafka-topics']))
  const untested = commands.filter((command) => !cases.some(([line]) => `${line} `.startsWith(`${command} `)))
  expect(untested.sort()).toEqual(Object.keys(withoutCase).sort())
})
