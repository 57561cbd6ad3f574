import type { HealthCheck, NodeView } from '../broker/node/index.ts'
import { Coalesced } from '../foundation/base/index.ts'
import { type Reply, type Route, type RouteRequest, textReply } from './route.ts'

export function healthRoutes(node: NodeView): Record<string, Route> {
  // The rolling check connects to every broker, and needs no password. So all callers that arrive during one share the next.
  const rollingChecks = [false, true].map((hidesNames) => new Coalesced(() => node.health('rolling', { hidesNames })))
  const respond = async (check: HealthCheck, { headers, isAdmitted }: RouteRequest): Promise<Reply> => {
    const hidesNames = !isAdmitted || node.config.values.httpHideNames
    const report = await (check === 'rolling'
      ? rollingChecks[Number(hidesNames)]!.run()
      : node.health(check, { hidesNames }))
    const status = report.ok ? 200 : 503
    if (headers.accept?.includes('application/json') === true) {
      return { status, contentType: 'application/json', body: `${JSON.stringify(report)}\n` }
    }
    const warnings = report.warnings.map((warning) => `Warning: ${warning}`)
    return textReply(status, ...(report.ok ? ['ok'] : report.problems), ...warnings)
  }
  return {
    '/livez': (request) => respond('live', request),
    '/readyz': async (request) => {
      // A misspelt "rolling" must not get the response of the weaker check.
      const unknown = [...request.query.keys()].find((name) => name !== 'rolling')
      if (unknown !== undefined) return textReply(400, `Unknown parameter ${unknown}: expected rolling`)
      return await respond(request.query.has('rolling') ? 'rolling' : 'ready', request)
    },
  }
}
