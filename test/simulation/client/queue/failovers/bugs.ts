import { Roster } from '../../../../../src/broker/coordinators/share/roster.ts'
import { ShareSession as BrokerSession } from '../../../../../src/broker/coordinators/share/share-sessions.ts'
import { ShareStateMachine } from '../../../../../src/broker/coordinators/share/state-machine.ts'
import { CutOff } from '../../../../../src/broker/node/failover/cut-off.ts'
import { BrokerReach } from '../../../../../src/client/engine/share/broker-reach.ts'
import { Claims } from '../../../../../src/client/engine/share/claims.ts'
import { PartitionLocks } from '../../../../../src/client/engine/share/partition-locks.ts'
import { ActiveController } from '../../../../../src/control-plane/controller/index.ts'
import { LeaderChangeLog } from '../../../../../src/control-plane/controller/loop/leader-changes.ts'
import { replacing, together } from '../../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../../simulator/series.ts'

const repeats = /^(a running job does not begin again|no signal is aborted)/

export const failoverBugs: Readonly<Record<string, PlantedBug>> = {
  'a planned stop has no line': {
    install: () =>
      replacing(LeaderChangeLog, 'onStored', (write, [changes]) => changes.has('broker-stopped') || write(changes)),
    property: 'no leader changes without a line',
  },
  'a crash is logged as silence': {
    install: () => replacing(ActiveController, 'brokerGone', () => false),
    property: 'the cause agrees with the fault',
  },
  'the roster is not stored': { install: () => replacing(Roster, 'stored', () => null), property: repeats },
  'a new leader does not wait for claims': {
    install: () => replacing(Roster, 'isWaiting', () => false),
    property: /^(a \w+ job does not begin again|no signal is aborted|limit of running jobs)/,
  },
  'a leader grants no claim': {
    install: () => replacing(Roster, 'add', (add, [member]) => add(member) && false),
    property: repeats,
  },
  'a claim leaves out the jobs that are done': {
    install: () =>
      replacing(PartitionLocks, 'confirm', (confirm, [sent, ...rest]) => {
        for (const { lock, isRenewal } of sent.locks) if (!isRenewal && lock.outcome === 'done') lock.outcome = 'accept'
        confirm(sent, ...rest)
      }),
    property: 'a done job does not begin again',
  },
  'a worker stays with a deposed leader': {
    install: () =>
      together(
        replacing(Claims, 'route', (route, [key, leaderId]) => route(key, leaderId, -1)),
        // A broker that notices the cut closes its connections, which would hide this bug.
        replacing(CutOff, 'onMetadata', () => undefined),
      ),
    property: /^(a \w+ job does not begin again|no signal is aborted|limit of running jobs)/,
  },
  'a lock expires while no broker leads': {
    install: () =>
      together(
        replacing(BrokerReach, 'isSoleBroker', () => false),
        replacing(BrokerReach, 'probe', async () => new Map()),
      ),
    property: 'no signal is aborted',
  },
  'a dead worker stays on the roster': {
    install: () => replacing(Roster, 'remove', () => false),
    property: 'a move hardly pauses the queue',
  },
  'a worker need not claim again when its broker has loaded the partition anew': {
    install: () => replacing(BrokerSession, 'mustClaim', () => false),
    property: /^(a move hardly pauses the queue|a \w+ job does not begin again|no signal is aborted)/,
  },
  'the state is not checked against its log': {
    install: () =>
      replacing(ShareStateMachine, 'decide', (decide, [call, key, input, now]) =>
        decide(
          call,
          key,
          'logPosition' in input ? { ...input, logPosition: { ...input.logPosition!, endOffset: 0 } } : input,
          now,
        ),
      ),
    property: 'the queue goes on after an unclean election',
  },
}
