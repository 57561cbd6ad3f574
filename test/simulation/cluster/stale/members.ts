/** Members of the group `g`, whose coordinator is node 1. They subscribe to the topics `a`, `b` and `c`. */
import { expect } from 'vitest'
import { bytesOf } from '../../../../src/broker/coordinators/group/record-bytes.ts'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import {
  apis,
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  errorName,
} from '../../../../src/foundation/protocol/index.ts'
import type { Stage } from './stage.ts'

const partitionsOf = (letters: string) => [...letters].map((topic) => ({ topic, partitions: [0] }))

export function classicMember(s: Stage) {
  const self = () => ({ groupId: 'g', memberId: member.memberId, generationId: member.epoch })
  const member = {
    memberId: '',
    epoch: 0,
    async join(owned: string, version = 3): Promise<string> {
      const metadata = bytesOf(1, ConsumerProtocolSubscription, 1, {
        topics: [...'abc'],
        ownedPartitions: partitionsOf(owned),
      })
      const protocols = [{ name: 'cooperative-sticky', metadata }]
      const request = {
        ...self(),
        sessionTimeoutMs: 30_000,
        rebalanceTimeoutMs: 60_000,
        protocolType: 'consumer',
        protocols,
      }
      const { errorCode, memberId, generationId } = await s.ask(1, apis.JoinGroup, version, request)
      Object.assign(member, { memberId, epoch: generationId })
      return errorName(errorCode)
    },
    /** A leader assigns `own` to itself. */
    async sync(own = ''): Promise<void> {
      const assignment = bytesOf(1, ConsumerProtocolAssignment, 1, { assignedPartitions: partitionsOf(own) })
      const assignments = own === '' ? [] : [{ memberId: member.memberId, assignment }]
      expect((await s.ask(1, apis.SyncGroup, 3, { ...self(), assignments })).errorCode).toBe(0)
    },
    beat: async (): Promise<string> => errorName((await s.ask(1, apis.Heartbeat, 3, self())).errorCode),
  }
  return member
}

export function consumerMember(s: Stage, memberId: string) {
  let topicPartitions: readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[] = []
  const member = {
    memberId,
    epoch: 0,
    /** Reports the last assignment as owned. Resolves with the letters of the new one. */
    async beat(epoch?: number): Promise<string> {
      const request = {
        groupId: 'g',
        memberId,
        memberEpoch: epoch ?? member.epoch,
        rebalanceTimeoutMs: 60_000,
        subscribedTopicNames: [...'abc'],
        topicPartitions,
      }
      const response = await s.ask(1, apis.ConsumerGroupHeartbeat, 1, request)
      expect(response.errorCode).toBe(0)
      member.epoch = response.memberEpoch
      topicPartitions = response.assignment?.topicPartitions ?? topicPartitions
      return [...'abc']
        .filter((name) => topicPartitions.some(({ topicId }) => topicId === s.topic(name)!.topicId))
        .join('')
    },
  }
  return member
}
