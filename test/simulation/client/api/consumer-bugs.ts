/** Faults of a consumer that the service of the swarm must show. */
import { Committer } from '../../../../src/client/engine/consumer/committer.ts'
import { Feed } from '../../../../src/client/engine/consumer/feed.ts'
import { Window } from '../../../../src/client/engine/consumer/window.ts'
import { BrokerConnection } from '../../../../src/client/engine/index.ts'
import { TransactionWriter } from '../../../../src/client/engine/producer/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../simulator/series.ts'
import type { Guarantee } from './service.ts'

export const consumerBugs: Readonly<Record<string, PlantedBug & { readonly guarantee: Guarantee }>> = {
  'a commit passes a running handler': {
    property: 'no record is skipped',
    guarantee: 'at least once',
    install: () => replacing(Committer, 'positionOf', (_positionOf, [{ window }]) => window.started),
  },

  'at most once does not wait for its commit': {
    property: 'no record is repeated',
    guarantee: 'at most once',
    install: () => replacing(Committer, 'claim', async (claim, [attempt]) => void claim(attempt)),
  },

  'a transaction does not name its member': {
    property: 'each input has one output',
    guarantee: 'exactly once',
    install: () =>
      replacing(TransactionWriter, 'commit', (commit, [records, offsets, { groupId }, timeoutMs]) =>
        commit(records, offsets, { groupId, memberId: '', generation: -1, instanceId: null }, timeoutMs),
      ),
  },

  'a failed transaction counts as committed': {
    property: /^(each input has one output|everything goes on)/,
    guarantee: 'exactly once',
    install: () => replacing(TransactionWriter, 'commit', (commit, args) => commit(...args).catch(() => {})),
  },

  'offsets are committed after the outputs, in a transaction of their own': {
    property: 'each input has one output',
    guarantee: 'exactly once',
    install: () =>
      replacing(TransactionWriter, 'commit', async (commit, [records, offsets, member, timeoutMs]) => {
        await commit(records, [], member, timeoutMs)
        await commit([], offsets, member, timeoutMs)
      }),
  },

  'a new owner does not wait for stable offsets': {
    property: 'each input has one output',
    guarantee: 'exactly once',
    install: () =>
      replacing(BrokerConnection, 'call', (call, [api, body, options]) =>
        call(api, (api as unknown) === apis.OffsetFetch ? ({ ...body, requireStable: false } as never) : body, options),
      ),
  },

  'keys are ignored': {
    property: 'a key keeps its order',
    guarantee: 'at least once',
    install: () => replacing(Window, 'add', (add, [work, _key, ...rest]) => add(work, undefined, ...rest)),
  },

  'the list of aborted transactions is ignored by the consumers': {
    property: 'a handler sees only committed records',
    guarantee: 'at least once',
    install: () =>
      replacing(Feed, 'append', (append, [bytes, aborted], { endOffset }) =>
        append(bytes, Number.isFinite(endOffset) ? aborted : null),
      ),
  },
}
