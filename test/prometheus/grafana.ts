import { readFile } from 'node:fs/promises'
import type { Prometheus } from './server.ts'

interface Panel {
  readonly panels?: readonly Panel[]
  readonly targets?: readonly { readonly expr?: string }[]
}

interface Variable {
  readonly type: string
  readonly name: string
  readonly query: string | { readonly query: string }
  /** Between slashes. Its first group is the value. */
  readonly regex?: string
  readonly includeAll?: boolean
  readonly allValue?: string
}

/**
 * The expressions of a Grafana dashboard file, with each variable set to "All" or else to its first value.
 * Throws if a variable has no value.
 */
export async function dashboardExpressions(path: string, prometheus: Prometheus): Promise<string[]> {
  const dashboard = JSON.parse(await readFile(path, 'utf8')) as Panel & { templating: { list: Variable[] } }
  const chosen = new Map<string, { readonly first: string; readonly all: string }>()
  chosen.set('__rate_interval', { first: '1m', all: '1m' })
  const fill = (text: string): string =>
    // An exact match works with a single value only.
    text.replace(/(=")?\$(?:\{(\w+)\}|(\w+))/g, (whole, exact?: string, braced?: string, bare?: string) => {
      const values = chosen.get(braced ?? bare!)
      if (values === undefined) return whole
      return exact === undefined ? values.all : exact + values.first
    })
  for (const { type, name, query, regex, includeAll, allValue } of dashboard.templating.list) {
    if (type !== 'query') continue
    const pattern = new RegExp(regex ? fill(regex).slice(1, -1) : '(.+)')
    const rows = await variableRows(fill(typeof query === 'string' ? query : query.query), prometheus)
    const values = rows.flatMap((row) => pattern.exec(row)?.[1] ?? [])
    const [first] = values
    if (first === undefined) throw new Error(`Variable ${name} of ${path} has no value`)
    chosen.set(name, { first, all: includeAll ? allValue || `(${values.join('|')})` : first })
  }
  return expressionsOf(dashboard).map(fill)
}

async function variableRows(query: string, prometheus: Prometheus): Promise<string[]> {
  const [, selector, label] = /^label_values\((?:(.+),)?\s*(\w+)\)$/.exec(query) ?? []
  if (label !== undefined) return await prometheus.api(`label/${label}/values`, selector ? { 'match[]': selector } : {})
  const samples = await prometheus.query(query.replace(/^query_result/, ''))
  return samples.map(({ labels }) =>
    Object.entries(labels)
      .map(([name, value]) => `${name}="${value}"`)
      .join(', '),
  )
}

function expressionsOf({ panels = [], targets = [] }: Panel): string[] {
  return [...targets.flatMap(({ expr }) => expr || []), ...panels.flatMap(expressionsOf)]
}
