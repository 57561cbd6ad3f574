import type { RequestRow, TimeLimit } from '../controller/index.ts'
import { type ControllerRequestKind, type ControllerRequests, controllerRequests } from './controller-channel.ts'
import { CoordinationError } from './coordination-error.ts'

type Rows = typeof controllerRequests
type AdminInput<Kind extends ControllerRequestKind> = Rows[Kind] extends { admin(...input: infer Input): unknown }
  ? Input
  : never

/**
 * One method for each controller request whose row has `admin`. The controller's decision is returned as a value, even
 * a rejection. If no controller responds in time, the method rejects with `CoordinationError`.
 */
export type Admin = {
  [Kind in ControllerRequestKind as [AdminInput<Kind>] extends [never] ? never : Kind]: (
    ...input: AdminInput<Kind>
  ) => Promise<ControllerRequests[Kind]['response']>
}

type Send = (kind: ControllerRequestKind, request: never, limit: TimeLimit) => Promise<unknown>

export function createAdmin(send: Send): Admin {
  const admin: Record<string, (...input: never[]) => Promise<unknown>> = {}
  for (const kind of Object.keys(controllerRequests) as ControllerRequestKind[]) {
    const { admin: requestOf, needsPositiveTimeout }: RequestRow = controllerRequests[kind]
    if (requestOf === undefined) continue
    admin[kind] = (...input) => {
      const limit = input.at(-1) as unknown as TimeLimit
      if (needsPositiveTimeout && limit.timeoutMs <= 0) {
        return Promise.reject(new CoordinationError('timed-out', `The timeout of ${kind} must be greater than 0`))
      }
      return send(kind, requestOf(...input) as never, limit)
    }
  }
  return admin as Admin
}
