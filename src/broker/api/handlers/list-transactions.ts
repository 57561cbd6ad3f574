import { Pacer } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode, encodeArray, listedTransactionFields } from '../../../foundation/protocol/index.ts'
import { compilePattern } from '../../coordinators/group/index.ts'
import { transactionStates } from '../../coordinators/transaction/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorCodeOf } from '../errors.ts'
import { logRefusal } from '../limits/log-refusal.ts'

/**
 * ListTransactions, 0 to 2: the transactional ids that this broker coordinates.
 *
 *   1  a filter on the duration     2  a filter on the id, in RE2 syntax
 */
export const listTransactions = defineApi({
  api: apis.ListTransactions,
  versions: { min: 0, max: 2 },
  access: { byHandler: 'filters all ids' },
  async handle(request, context) {
    const { permissions, services, connection } = context
    const text = request.transactionalIdPattern ?? ''
    const pattern = text === '' ? undefined : await compilePattern(text, maxPatternSize)
    if (typeof pattern === 'string') return refusePattern(pattern, context)
    const listed = await services.transactions.list()
    if (!listed.ok) return { body: refused(errorCodeOf(listed.reason)) }
    const { transactions, nowMs } = listed.value
    const { durationFilter } = request
    const states = new Set(request.stateFilters)
    const producerIds = new Set(request.producerIdFilters)
    const pace = new Pacer(services.platform)
    let tooLongId: string | undefined
    const matches = (id: string) => {
      if (pattern === undefined) return true
      if (pattern.size * id.length > maxMatchSteps) tooLongId ??= id
      return tooLongId === undefined && pattern.matches(id)
    }
    const found = await encodeArray(
      listedTransactionFields,
      transactions,
      ({ transactionalId, state, startMs, producer: { producerId } }) => {
        if (durationFilter >= 0 && nowMs - startMs <= durationFilter) return undefined
        const isWanted = passes(states, state) && passes(producerIds, producerId)
        // The pattern comes last, so that a client pays only for the ids that it may see.
        const isListed =
          isWanted && permissions.has('describe', 'transactionalId', transactionalId) && matches(transactionalId)
        return isListed ? { transactionalId, producerId, transactionState: state } : undefined
      },
      () => connection.loop.nextReadTurn().then(() => pace.beginStretch()),
      undefined,
      pattern && (() => pace.isSpent),
    )
    if (tooLongId !== undefined) {
      const product = `its size of ${pattern!.size} times the ${tooLongId.length} characters of an id`
      return refusePattern(`${product} is more than ${maxMatchSteps}`, context)
    }
    const unknownStateFilters = [...states].filter((name) => !transactionStates.some((state) => state === name))
    return { body: { errorCode: ErrorCode.NONE, unknownStateFilters, transactionStates: found } }
  },
  errorResponse: (_request, errorCode) => refused(errorCode),
})

/** With its repetitions written out. An id may be long, so a pattern may well have several parts like `[a-z]{1,1000}`. */
const maxPatternSize = 20_000
/** The pattern's size times the length of one id. A match cannot be interrupted, and this many steps take about 40 ms. */
const maxMatchSteps = 2_000_000

/** The response has no message, so only the log can give the reason. */
function refusePattern(reason: string, context: RequestContext) {
  logRefusal(context, apis.ListTransactions, `The pattern is not usable: ${reason.slice(0, 200)}`)
  return { body: refused(ErrorCode.INVALID_REGULAR_EXPRESSION) }
}

function passes<T>(filter: ReadonlySet<T>, value: T): boolean {
  return filter.size === 0 || filter.has(value)
}

function refused(errorCode: ErrorCode) {
  return { errorCode, unknownStateFilters: [], transactionStates: [] }
}
