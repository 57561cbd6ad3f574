/** The code that a deploy sends to a host: the shell functions of host.sh, and the agent. */
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { nodeHome, startArguments, unitPath } from '../init/unit.ts'
import type { Release } from './archive.ts'

export type Variables = Readonly<Record<string, string | number>>

const root = '/opt/rookery'

export function programOf({ name }: Release): string {
  return `${root}/versions/${name}/bin/rookery`
}

/** Holds the unpacked archive until the plan is accepted. */
export function incomingOf(token: string): string {
  return `/opt/.rookery-incoming-${token}`
}

/** The variables and the functions. A call follows them. */
export function definitionsOf(token: string, variables: Variables): string {
  const paths = { incoming: incomingOf(token), root, home: nodeHome, unit_path: unitPath }
  const all = Object.entries({ token, start_arguments: startArguments, ...paths, ...variables })
  return all.map(([name, value]) => `${name}=${quoted(`${value}`)}\n`).join('') + readBeside('host.sh')
}

export function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`
}

/** agent/main.ts as one file. A clone bundles it for each run. */
export async function agentCode(): Promise<string> {
  if (!import.meta.filename.endsWith('.ts')) return readBeside('deploy-agent.js')
  const options = { cwd: join(import.meta.dirname, '../../..'), maxBuffer: Number.POSITIVE_INFINITY }
  return (await promisify(execFile)(process.execPath, ['scripts/bundle-agent.ts'], options)).stdout
}

function readBeside(name: string): string {
  return readFileSync(join(import.meta.dirname, name), 'utf8')
}
