import { FollowedReplica } from '../../../../src/broker/replication/follower/followed-replica.ts'
import { PushSender } from '../../../../src/broker/replication/push/push-sender.ts'
import { Subscription } from '../../../../src/broker/replication/push/subscription.ts'
import { aimed, killLeaderThatIsAhead } from './aimed-faults.ts'
import type { ClusterBug } from './bugs.ts'
import { replacing, together } from './replacing.ts'

/** Bugs of replication by push. `push.test.ts` has scripts for two more, which random faults seldom show. */
export const pushBugs: Readonly<Record<string, ClusterBug>> = {
  'the sent offset counts as an acknowledgement': {
    property: 'candidates have all that is committed',
    options: aimed(killLeaderThatIsAhead),
    install: () => {
      const { get } = Object.getOwnPropertyDescriptor(Subscription.prototype, 'progress')!
      return replacing(Subscription, 'progress', (each) => ({ ...get!.call(each), fetchOffset: each.sentOffset }))
    },
  },

  'a follower drops a pushed response and appends the next': {
    property: /^(replicas are equal|everything goes on: .*(ISR|not all is committed))/,
    install: () => {
      const pushed = new WeakSet<FollowedReplica>()
      let count = 0
      return together(
        replacing(FollowedReplica, 'continuesAt', (_continuesAt, _args, replica) => !!pushed.add(replica)),
        replacing(FollowedReplica, 'append', (append, args, replica) =>
          pushed.has(replica) && args[0]?.length && ++count % 20 === 0 ? undefined : append(...args),
        ),
      )
    },
  },

  'a new high watermark misses its list': {
    property: 'no partition off a list has news',
    install: () =>
      replacing(
        PushSender,
        'onChanged',
        (onChanged, [subscription, kind]) => kind === 'committed' || onChanged(subscription, kind),
      ),
  },
}
