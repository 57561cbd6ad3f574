import { expect, test } from 'vitest'
import { paths } from '../../../../src/broker/schema-registry/routes.ts'
import { changes, questions } from '../../../../src/http/console/api/calls.ts'
import { healthRoutes } from '../../../../src/http/health.ts'
import { avroRecord, RegistryClient } from '../../../support/schemas/registry.ts'
import { startTeams } from '../../../support/security/teams.ts'

test("every route of the HTTP port that has data needs its password, and the metrics' password opens only the metrics", async () => {
  const { broker } = await startTeams({ config: { 'http.password': 'console', 'http.metrics.password': 'metrics' } })
  const url = await broker.console()
  const send = async (path: string, password?: string) => {
    const headers = { 'content-type': 'application/json', ...(password && { authorization: `Bearer ${password}` }) }
    const response = await fetch(new URL(path, url), {
      headers,
      ...(path.startsWith('/api/') && { method: 'POST', body: '{}' }),
    })
    return { status: response.status, text: await response.text() }
  }
  const routes = Object.keys({ ...questions, ...changes }).map((name) => `/api/${name}`)
  for (const path of [...routes, '/metrics']) expect((await send(path)).status, path).toBe(401)
  for (const path of [...Object.keys(healthRoutes(undefined as never)), '/readyz?rolling'])
    expect((await send(path)).text, path).not.toContain('blue-pay')
  for (const password of ['console', 'metrics']) expect((await send('/metrics', password)).text).toContain('blue-pay')
  expect((await send('/api/topics', 'console')).text).toContain('blue-pay')
  // 429 follows twenty wrong passwords.
  for (const path of routes) expect((await send(path, 'metrics')).status, path).toBeOneOf([401, 429])
})

test("no route of the registry works without a login, or shows or changes another team's schema", async () => {
  const { broker } = await startTeams({ schemaRegistry: true })
  const blue = new RegistryClient(broker.schemaRegistryUrl, { auth: 'blue:secret' })
  const id = await blue.register('blue-pay-value', avroRecord('salary'))
  const { guid } = (await blue.call('GET /subjects/blue-pay-value/versions/1')) as { guid: string }
  const params: Record<string, unknown> = { id, guid, subject: 'blue-pay-value', version: 1 }
  const bodies: Record<string, object> = { config: { compatibility: 'NONE' }, mode: { mode: 'READONLY' } }
  const before = await broker.records('_schemas')
  for (const [pattern, methods] of Object.entries(paths)) {
    const url = broker.schemaRegistryUrl + pattern.replaceAll(/:(\w+)/g, (_, name) => `${params[name] ?? name}`)
    for (const method of Object.keys(methods)) {
      const body = method.startsWith('P') ? JSON.stringify(bodies[pattern.split('/')[1]!] ?? avroRecord('other')) : null
      const send = (headers: object) =>
        fetch(url, { method, body, headers: { 'content-type': 'application/json', ...headers } })
      const title = `${method} ${pattern}`
      expect((await send({})).status, title).toBe(401)
      const response = await send({ authorization: `Basic ${btoa('red:secret')}` })
      if (method !== 'GET' || /:(id|guid|subject)/.test(pattern)) expect(response.status, title).toBe(403)
      else expect(await response.text(), title).not.toMatch(/blue-pay|salary/)
    }
  }
  expect(await broker.records('_schemas')).toEqual(before)
})
