import type { Logger } from '../foundation/telemetry/index.ts'
import type { Guard } from './guard.ts'
import { type Reply, type Route, readBody, refusalOfNonCall, textReply } from './route.ts'
import type { Sessions } from './sessions.ts'

const maxBodyBytes = 16 * 1024

/** The two calls that need no password. They are apart from the console's others, whose number is limited. */
export function sessionRoutes(guard: Guard, sessions: Sessions, logger: Logger): Record<string, Route> {
  const signIn: Route = async (request) => {
    const { address, headers } = request
    const password = passwordIn(await readBody(request, maxBodyBytes))
    if (password === undefined) return textReply(400, 'Expected a JSON object with a password')
    const refusal = guard.signInRefusal(password, address)
    if (refusal !== undefined) return refusal
    logger.info({ address }, 'signed in to the console')
    const { token, cookie } = sessions.open(headers)
    // Each session has a cookie of its own, so the page's last one must go.
    return replyWith({ token }, [sessions.end(headers), cookie])
  }
  return {
    '/api/signIn': async (request) => refusalOfNonCall(request) ?? (await signIn(request)),
    '/api/signOut': async (request) => refusalOfNonCall(request) ?? replyWith({}, [sessions.end(request.headers)]),
  }
}

function passwordIn(body: Buffer | undefined): string | undefined {
  try {
    const { password } = JSON.parse(String(body))
    return typeof password === 'string' ? password : undefined
  } catch {
    return undefined
  }
}

function replyWith(result: object, cookies: string[]): Reply {
  return {
    status: 200,
    contentType: 'application/json',
    body: JSON.stringify(result),
    headers: { 'set-cookie': cookies },
  }
}
