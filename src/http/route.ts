import type { IncomingHttpHeaders } from 'node:http'

/** Answers the requests for one path. */
export type Route = (request: RouteRequest) => Promise<Reply>

export interface RouteRequest {
  /** HEAD arrives as GET. */
  readonly method: string
  readonly path: string
  readonly query: URLSearchParams
  readonly headers: IncomingHttpHeaders
  readonly body: AsyncIterable<Buffer>
  /** The client's IP address. */
  readonly address: string
  /** False for a health check whose client may not read the metrics. */
  readonly isAdmitted: boolean
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal
}

export interface Reply {
  readonly status: number
  readonly contentType: string
  /** An iterable is streamed, as fast as the client reads. */
  readonly body: string | Buffer | AsyncIterable<string | Buffer>
  readonly headers?: Readonly<Record<string, string | string[]>>
}

/** Thrown by a streamed body to close the connection of a client that is too slow. It is not logged. */
export class DroppedReply extends Error {}

export function textReply(status: number, ...lines: readonly string[]): Reply {
  return { status, contentType: 'text/plain; charset=utf-8', body: `${lines.join('\n')}\n` }
}

/** Refuses all but a POST of JSON. Another site can send that type only after a CORS preflight, which is never granted. */
export function refusalOfNonCall({ method, headers }: RouteRequest): Reply | undefined {
  if (method !== 'POST') return wrongMethod(method, 'POST')
  const isJson = /^application\/json\s*(?:;|$)/.test(headers['content-type'] ?? '')
  return isJson ? undefined : textReply(415, 'Content-Type: expected application/json')
}

/** Undefined for an oversized body. That is read to its end too, or the client would see a broken connection and no message. */
export async function readBody({ body }: RouteRequest, maxBytes: number): Promise<Buffer | undefined> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of body) {
    size += chunk.length
    if (size <= maxBytes) chunks.push(chunk)
  }
  return size <= maxBytes ? Buffer.concat(chunks) : undefined
}

export function wrongMethod(method: string, allow: string): Reply {
  return { ...textReply(405, `Method ${method}: expected ${allow}`), headers: { allow } }
}
