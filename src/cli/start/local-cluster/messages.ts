/**
 * The messages between the supervisor of a local cluster and a node. There is none for stopping: a node stops when its
 * channel closes, which also happens when the supervisor is killed.
 */
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import type { ErrorReport } from '../../terminal/error-report.ts'
import type { LogStyle } from '../log-output.ts'
import type { Settings } from '../settings.ts'
import type { NodeInput } from './layout.ts'

type Declared = Settings<ParsedConfig>

export interface StartMessage {
  readonly type: 'start'
  readonly input: NodeInput
  readonly users: Declared['users']
  readonly logStyle: LogStyle
}

export type SupervisorMessage =
  | StartMessage
  | { readonly type: 'create-topics'; readonly topics: Declared['topics'] }
  /** The banner is printed. */
  | { readonly type: 'cluster-serving' }

export interface ServingMessage {
  readonly type: 'serving'
  readonly clusterId: string
  readonly bootstrapServers: string
  readonly schemaRegistryUrl: string | undefined
  readonly threadCount: number
  readonly http: { readonly address: string; readonly port: number; readonly offReason: string | undefined } | undefined
}

export type NodeMessage =
  /** The node has loaded its code and listens for messages. */
  | { readonly type: 'loaded' }
  | ServingMessage
  | { readonly type: 'topics-created' }
  | { readonly type: 'failed'; readonly report: ErrorReport }
