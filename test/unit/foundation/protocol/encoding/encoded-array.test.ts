import { expect, test } from 'vitest'
import {
  apis,
  encodeArray,
  encodeResponse,
  listedGroupFields,
  listedTransactionFields,
} from '../../../../../src/foundation/protocol/index.ts'

test.each([0, 1, 2000, 9001])('an array of %i items has the same bytes when it is encoded in turns', async (count) => {
  const items = Array.from({ length: count }, (_, i) => ({
    transactionalId: `id-${i}`,
    producerId: i,
    transactionState: 'Empty',
  }))
  const isWanted = (item: (typeof items)[number]) => item.producerId % 3 !== 1
  let turns = 0
  const encoded = await encodeArray(
    listedTransactionFields,
    items,
    (item) => (isWanted(item) ? item : undefined),
    async () => void turns++,
  )
  const [inTurns, atOnce] = [structuredClone(encoded), items.filter(isWanted)].map((transactionStates) => {
    const body = { errorCode: 0, unknownStateFilters: [], transactionStates }
    return Buffer.concat(encodeResponse(apis.ListTransactions.response, 2, 7, body))
  })
  expect(inTurns!.equals(atOnce!)).toBe(true)
  expect(turns).toBe(Math.floor(count / 2000))
})

test.each([0, 3, 4, 5])(
  'an array takes the encoding of version %i, and large items take more turns',
  async (version) => {
    const { response } = apis.ListGroups
    const groupId = 'g'.repeat(30_000)
    const items = Array(100).fill({ groupId, protocolType: '', groupState: 'Empty', groupType: 'classic' })
    let turns = 0
    const encoding = { version, isFlexible: response.isFlexible(version) }
    const nextTurn = async () => void turns++
    const encoded = await encodeArray(listedGroupFields, items, (item) => item, nextTurn, encoding)
    const [inTurns, atOnce] = [encoded, items].map((groups) =>
      Buffer.concat(encodeResponse(response, version, 7, { errorCode: 0, groups })),
    )
    expect(inTurns!.equals(atOnce!)).toBe(true)
    expect(turns).toBe(2)
  },
)
