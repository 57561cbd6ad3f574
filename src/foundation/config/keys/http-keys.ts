import { boolean, enumOf, int, password, string } from './keys.ts'

/** The broker keys of the HTTP listener. */
export const httpKeys = {
  httpPort: int('http.port', {
    default: null,
    min: -1,
    max: 65_535,
    doc: 'The port for the console, metrics and health checks; -1 is off, 0 picks a free one. When not set, rookery start takes 9640 or another free port. Only Rookery has this key',
  }),
  httpHost: string('http.host', {
    default: 'localhost',
    doc: 'The address of the HTTP listener; :: is every address. Only Rookery has this key',
  }),
  httpPassword: password('http.password', {
    default: null,
    doc: 'The password of the console and /metrics. A browser signs in with it, and a program sends it as Basic with any user name or as Bearer. Health checks never need it. Only Rookery has this key',
  }),
  httpMetricsPassword: password('http.metrics.password', {
    default: null,
    doc: 'A password for Prometheus, which opens /metrics but not the console. Only Rookery has this key',
  }),
  httpHideNames: boolean('http.hide.names', {
    default: false,
    doc: 'Leaves the names of topics and groups out of /metrics and /readyz?rolling, with all series that have them. True by default on a node with TLS, logins or ACLs whose HTTP port has no password. Only Rookery has this key',
  }),
  httpMetricsMaxPartitions: int('http.metrics.max.partitions', {
    default: 20_000,
    min: 0,
    doc: 'With more replicas than this on a node, /metrics leaves out their series by partition. The same limit applies to committed offsets. Only Rookery has this key',
  }),
  httpConsole: enumOf('http.console', {
    oneOf: ['auto', 'read-write', 'read-only', 'off'],
    default: 'auto',
    doc: 'The access level of the console; auto is read-write on a loopback address or with http.password, and off otherwise. Only Rookery has this key',
  }),
}
