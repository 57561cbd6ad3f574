import { isSecretBrokerKey, namesSecret } from '../../../foundation/config/index.ts'
import {
  type Api,
  type ApiMessage,
  ErrorCode,
  type MessageInput,
  type MessageType,
} from '../../../foundation/protocol/index.ts'
import { type Actor, type Change, consoleUserOf } from '../../../foundation/telemetry/index.ts'
import type { RequestContext, ServedApi } from '../api.ts'
import { errorCountsOf } from '../metrics.ts'

/** A change that a request asked for, with the code that it got. Undefined if the response does not have it. */
export type Attempt = Omit<Change, 'outcome'> & { readonly errorCode: number | undefined }

/** Reads the changes from the requests of one API. */
export interface AuditRule<Request extends ApiMessage = ApiMessage, Response extends ApiMessage = ApiMessage> {
  readonly api: Api<Request, Response>
  /** The message of the log lines. */
  readonly message: string
  /** False for the everyday traffic of clients and brokers. Called before the handler. */
  applies?(request: MessageType<Request>, context: RequestContext): boolean
  /** `response` is undefined if the handler failed. */
  attempts(
    request: MessageType<Request>,
    response: MessageInput<Response> | undefined,
    context: RequestContext,
  ): readonly Attempt[]
}

export function defineRule<Request extends ApiMessage, Response extends ApiMessage>(
  rule: AuditRule<Request, Response>,
): AuditRule {
  // `withAudit` gives a rule only the messages of its own API.
  return rule as unknown as AuditRule
}

export function actorOf({ session, connection, clientId }: RequestContext): Actor {
  // Only this node's own code chooses the client id of a connection in the process.
  const visitor = connection.isInProcess ? consoleUserOf(clientId) : undefined
  return { by: visitor ?? session.principal.name, address: connection.remoteAddress, clientId }
}

/** Logs the changes after the handler. A request that timed out may still take effect, so it is logged too. */
export function withAudit(served: ServedApi, rule: AuditRule | undefined): ServedApi {
  if (rule === undefined) return served
  const handleAndLog: ServedApi['handle'] = async (request, context) => {
    const log = (response: MessageInput<ApiMessage> | undefined) => {
      // Matching 250,000 refusals with their requests would take longer than the handler did.
      if (response !== undefined && isAllRefused(served, response, context)) return
      const changes = rule.attempts(request, response, context).flatMap(({ errorCode, ...change }): Change[] => {
        if (response === undefined || errorCode === ErrorCode.REQUEST_TIMED_OUT)
          return [{ ...change, outcome: 'unknown' }]
        return errorCode === ErrorCode.NONE ? [change] : []
      })
      context.services.audit.write(actorOf(context), rule.message, changes)
    }
    let response: MessageInput<ApiMessage> | undefined
    try {
      const reply = await served.handle(request, context)
      if (reply !== 'none' && 'body' in reply) response = reply.body
      return reply
    } finally {
      log(response)
    }
  }
  return {
    ...served,
    handle: (request, context) =>
      request.validateOnly === true || rule.applies?.(request, context) === false
        ? served.handle(request, context)
        : handleAndLog(request, context),
  }
}

function isAllRefused({ api }: ServedApi, response: MessageInput<ApiMessage>, { apiVersion }: RequestContext): boolean {
  const codes = errorCountsOf(api.response.fields, apiVersion, response).map(({ code }) => code)
  return codes.length > 0 && !codes.includes(ErrorCode.NONE) && !codes.includes(ErrorCode.REQUEST_TIMED_OUT)
}

/** Topics and groups have no secret settings. But a request that timed out is logged without having been checked. */
export function shownSetting(kind: string, name: string, value: string | null): string | null {
  return (kind === 'broker' ? isSecretBrokerKey(name) : namesSecret(name)) ? '(hidden)' : value
}

interface Coded {
  readonly errorCode?: number | undefined
}

/** Takes the next result with a key. So a resource that a request repeats gets its results by position. */
export type Results<Result> = (key: unknown) => Result | undefined

/** If a handler has merged the repeats, they share its last result. */
export function resultsBy<Element>(
  elements: readonly Element[] | undefined,
  keyOf: (element: Element) => unknown,
): Results<Element> {
  const stacks = Map.groupBy(elements?.toReversed() ?? [], keyOf)
  return (key) => {
    const stack = stacks.get(key) ?? []
    return stack.length > 1 ? stack.pop() : stack[0]
  }
}

/** The error codes of a response's list, by a key of its elements. */
export function codesBy<Element extends Coded>(
  elements: readonly Element[] | undefined,
  keyOf: (element: Element) => unknown,
): Results<number> {
  const take = resultsBy(elements, keyOf)
  return (key) => {
    const result = take(key)
    return result && (result.errorCode ?? ErrorCode.NONE)
  }
}

/** The error codes of a response's partitions, by `topic-partition`. */
export function partitionCodes<
  Topic extends { readonly partitions?: readonly (Coded & { readonly partitionIndex?: number })[] },
>(topics: readonly Topic[] | undefined, nameOf: (topic: Topic) => string | undefined): Results<number> {
  const partitions = topics?.flatMap(
    (topic) => topic.partitions?.map((each) => ({ ...each, key: `${nameOf(topic)}-${each.partitionIndex}` })) ?? [],
  )
  return codesBy(partitions, ({ key }) => key)
}
