import type { Permissions } from '../../control-plane/security/index.ts'
import type { CloseResult, ConnectionFacts } from '../../foundation/network/index.ts'
import type {
  Api,
  ApiMessage,
  ErrorCode,
  ErrorName,
  MessageInput,
  MessageType,
} from '../../foundation/protocol/index.ts'
import type { Access } from './access/access.ts'
import type { ApiServices, DataServices } from './services.ts'
import type { Session } from './session.ts'

/** Everything that a handler gets beside the request. */
export interface RequestContext<Services = ApiServices> {
  readonly apiVersion: number
  /** Chosen by the client, for logs and quotas; not trusted. */
  readonly clientId: string | null
  readonly connection: ConnectionFacts
  readonly session: Session
  /** The dispatcher applies the API's `access` rule. A handler checks only what that rule leaves to it. */
  readonly permissions: Permissions
  /** The size of the request with its header. */
  readonly requestBytes: number
  readonly services: Services
  /** Set for a large request, which holds heap that others may need: the longest that it may wait for records. */
  readonly maxPollMs?: number | undefined
  /** Fault injection for share sessions: the error of a topic whose records must be left untouched. */
  readonly injectedError?: (topic: string) => ErrorName | undefined
}

/** The context of an API that data threads serve. */
export type DataContext = RequestContext<DataServices>

export type Reply<Body> =
  /**
   * `release` runs once the response is written or never will be: record data in `body` stays untouched until then.
   * With `isLast`, the connection closes after this response.
   */
  | { readonly body: Body; readonly release?: () => void; readonly isLast?: boolean }
  /** The request has no response. */
  | 'none'
  /** The connection closes, with this reason in the log. */
  | Pick<CloseResult, 'close' | 'isLogged'>

/** One Kafka API as this broker serves it. The files of `handlers/` make them with `defineApi`. */
export interface ApiDefinition<Request extends ApiMessage, Response extends ApiMessage> {
  readonly api: Api<Request, Response>
  /**
   * Served versions, both ends included. `advertisedMin` is a lower version that is only listed, for clients that need to
   * see it.
   */
  readonly versions: { readonly min: number; readonly max: number; readonly advertisedMin?: number }
  /** The ACL operations that a request needs. The dispatcher checks them before `handle` runs. */
  readonly access: Access<FieldName<Request>, FieldName<Response>>
  /** True: may begin while others of its kind on the same connection are unanswered. */
  readonly overlaps?: boolean
  /** True if responses are always small. They are sent even when response memory is exhausted. */
  readonly brief?: boolean
  /** May throw: the client then gets `errorResponse`. The request's byte strings are views, valid until the response. */
  handle(
    request: MessageType<Request>,
    context: RequestContext,
  ): Reply<MessageInput<Response>> | Promise<Reply<MessageInput<Response>>>
  /** A response with `errorCode` for every resource that the request names. */
  errorResponse(request: MessageType<Request>, errorCode: ErrorCode, apiVersion: number): MessageInput<Response>
}

type FieldName<Message extends ApiMessage> = keyof Message['fields'] & string

/** An API without its types, as the dispatcher and the registry hold it. */
export type ServedApi = ApiDefinition<ApiMessage, ApiMessage>

export function defineApi<Request extends ApiMessage, Response extends ApiMessage>(
  definition: ApiDefinition<Request, Response>,
): ServedApi {
  // The dispatcher gives `handle` only what the request's own declaration decoded.
  return definition as unknown as ServedApi
}
