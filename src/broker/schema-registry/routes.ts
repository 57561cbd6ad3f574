import { schemaTypes } from '../../foundation/schemas/index.ts'
import type { Call, Handler } from './call.ts'
import { deleteSubject, deleteVersion } from './deletes.ts'
import { quoted, RegistryError } from './errors.ts'
import * as reads from './reads.ts'
import { checkCompatibility, lookUp, register } from './registration.ts'
import { deleteConfig, deleteMode, getConfig, getMode, setConfig, setMode } from './settings.ts'

type Methods = Readonly<Partial<Record<string, Handler>>>

const config = { GET: getConfig, PUT: setConfig, DELETE: deleteConfig }
const mode = { GET: getMode, PUT: setMode, DELETE: deleteMode }

export const paths: Readonly<Record<string, Methods>> = {
  '/schemas/ids/:id': { GET: reads.getSchema },
  '/schemas/ids/:id/schema': { GET: reads.getSchemaText },
  '/schemas/ids/:id/subjects': { GET: reads.listSubjectsOfSchema },
  '/schemas/ids/:id/versions': { GET: reads.listVersionsOfSchema },
  '/schemas/guids/:guid': { GET: reads.getSchema },
  '/schemas/guids/:guid/ids': { GET: reads.listIdsOfSchema },
  '/schemas/types': { GET: () => schemaTypes },
  '/schemas': { GET: reads.listSchemas },
  '/subjects': { GET: reads.listSubjects },
  '/subjects/:subject': { POST: lookUp, DELETE: deleteSubject },
  '/subjects/:subject/metadata': { GET: reads.getLatestWithMetadata },
  '/subjects/:subject/versions': { GET: reads.listVersions, POST: register },
  '/subjects/:subject/versions/:version': { GET: reads.getVersion, DELETE: deleteVersion },
  '/subjects/:subject/versions/:version/schema': { GET: reads.getVersionText },
  '/subjects/:subject/versions/:version/referencedby': { GET: reads.listReferrers },
  '/compatibility/subjects/:subject/versions': { POST: checkCompatibility },
  '/compatibility/subjects/:subject/versions/:version': { POST: checkCompatibility },
  '/config': config,
  '/config/:subject': config,
  '/mode': mode,
  '/mode/:subject': mode,
  '/contexts': { GET: () => ['.'] },
  // Serializers ask for a topic's associations before they fall back to its name.
  '/associations/resources/:namespace/:name': { GET: () => [] },
  '/v1/metadata/id': {
    GET: ({ clusterId }) => ({
      id: '',
      scope: { path: [], clusters: { 'kafka-cluster': clusterId, 'schema-registry-cluster': 'schema-registry' } },
    }),
  },
  // Tools choose their requests by this number, so it names the release of Confluent's registry whose API this is.
  '/v1/metadata/version': { GET: () => ({ version: '8.1.0', commitId: 'rookery' }) },
  '/': { GET: () => ({}) },
}

const routes = Object.entries(paths).map(([path, methods]) => ({ pattern: segmentsOf(path), methods }))

/** `path` is still percent-encoded. Throws `RegistryError`. */
export function routeOf(method: string, path: string): { readonly handler: Handler; readonly params: Call['params'] } {
  const segments = segmentsOf(path)
  const route = routes.find(
    ({ pattern }) =>
      pattern.length === segments.length && pattern.every((part, i) => part.startsWith(':') || part === segments[i]),
  )
  if (route === undefined) {
    throw new RegistryError('no-route', `The registry has no path ${quoted(path)}. A slash in a subject is written %2F`)
  }
  const handler = route.methods[method]
  if (handler === undefined) {
    throw new RegistryError(
      'wrong-method',
      `The method must be ${Object.keys(route.methods).join(' or ')}, got ${method}`,
    )
  }
  const params = route.pattern.flatMap((part, i) =>
    part.startsWith(':') ? [[part.slice(1), decoded(segments[i]!)]] : [],
  )
  return { handler, params: Object.fromEntries(params) }
}

/** Ignores extra slashes at the start and a final one, which clients add when they join URLs. */
function segmentsOf(path: string): string[] {
  return path.replace(/^\/+|\/$/g, '').split('/')
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    throw new RegistryError('bad-request', `The path has invalid percent-encoding in ${quoted(segment)}`)
  }
}
