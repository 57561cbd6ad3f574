import { type BrokerId, type Offset, shapes, type Uuid } from '../../foundation/base/index.ts'
import {
  type ControllerResponse,
  metadataRequests,
  type RequestRow,
  type RequestTypes,
  type TimeLimit,
} from '../controller/index.ts'

/** The metadata quorum as its leader knows it. */
export interface QuorumFacts {
  readonly leaderId: BrokerId
  readonly term: number
  /** Next offset to be committed; exclusive. */
  readonly highWatermark: Offset
  readonly voters: readonly QuorumMember[]
  /** Non-voting followers. */
  readonly observers: readonly QuorumMember[]
}

export interface QuorumMember {
  readonly id: BrokerId
  readonly directoryId: Uuid
  /** `host:port` where other nodes reach it; null where that isn't known. */
  readonly endpoint: string | null
  /** Next offset of its log to be written, as far as the leader knows; exclusive. -1 if it does not know. */
  readonly logEndOffset: Offset
  /** Time since the last contact, and since it was last caught up. Null if that has not happened in this term. */
  readonly lastContactMs: number | null
  readonly lastCaughtUpMs: number | null
}

/** A node and its metadata directory, which together have a vote. */
interface QuorumVoter {
  readonly id: BrokerId
  readonly directoryId: Uuid
}

export type ChangeVotersResult =
  | { readonly ok: true }
  | {
      readonly ok: false
      readonly reason:
        | 'busy'
        | 'timeout'
        | 'duplicate-voter'
        | 'voter-not-found'
        | 'last-voter'
        | 'too-many'
        | 'no-transport'
        /** Most of the voters that would be left are away. */
        | 'too-few-heard'
      readonly message: string
    }

interface VoterAtEndpoint extends QuorumVoter {
  /** `host:port` where the other nodes reach the voter. */
  readonly endpoint: string
}

/** Requests about the quorum itself. Raft handles them, in `raft/quorum-requests.ts`. */
export interface QuorumRequests {
  readonly describeQuorum: { readonly request: Readonly<Record<never, never>>; readonly response: QuorumFacts }
  /** The new voter must already run as an observer. */
  readonly addVoter: { readonly request: VoterAtEndpoint & TimeLimit; readonly response: ChangeVotersResult }
  /** Changes a voter's endpoint. */
  readonly updateVoter: { readonly request: VoterAtEndpoint & TimeLimit; readonly response: ChangeVotersResult }
  readonly removeVoter: { readonly request: QuorumVoter & TimeLimit; readonly response: ChangeVotersResult }
}

const { struct, text, uuid, whole } = shapes
const voterAtEndpoint = struct({ id: whole, directoryId: uuid, endpoint: text, timeoutMs: whole })

const quorumRequests = {
  describeQuorum: { shape: struct({}), isIdempotent: true, admin: (_options: TimeLimit) => ({}) },
  addVoter: {
    shape: voterAtEndpoint,
    isIdempotent: false,
    admin: ({ id, directoryId, endpoint }: VoterAtEndpoint, { timeoutMs }: TimeLimit) => ({
      id,
      directoryId,
      endpoint,
      timeoutMs,
    }),
  },
  updateVoter: { shape: voterAtEndpoint, isIdempotent: true },
  removeVoter: {
    shape: struct({ id: whole, directoryId: uuid, timeoutMs: whole }),
    isIdempotent: false,
    admin: ({ id, directoryId }: QuorumVoter, { timeoutMs }: TimeLimit) => ({ id, directoryId, timeoutMs }),
  },
} satisfies Readonly<Record<keyof QuorumRequests, RequestRow>>

/** Requests to the active controller, which is also the quorum leader. All are serializable data. */
export type ControllerRequests = RequestTypes<typeof metadataRequests> & QuorumRequests

export type ControllerRequestKind = keyof ControllerRequests

export const controllerRequests = { ...metadataRequests, ...quorumRequests } satisfies {
  readonly [Kind in ControllerRequestKind]: RequestRow & {
    admin?(...input: never[]): ControllerRequests[Kind]['request']
  }
}

/** A broker's channel to a controller. */
export interface ControllerChannel {
  ask<Kind extends ControllerRequestKind>(
    kind: Kind,
    request: ControllerRequests[Kind]['request'],
  ): Promise<ControllerResponse<ControllerRequests[Kind]['response']>>
}
