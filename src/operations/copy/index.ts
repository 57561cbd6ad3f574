/**
 * copy: what a mirror, a backup and a refill share. Records go from a *source* to a *target*. The source is a cluster, a
 * backup or set-aside logs. On the way back of a move the two clusters keep these names, although the records flow back.
 *
 *   follower.ts         fetches a source's batches for a `BatchSink`; resume-point.ts decides where it goes on
 *   holes.ts            decides where the copy of a compacted partition may end
 *   target-log.ts       the sink that appends them to a target at their offsets; partition-writer.ts feeds it from files
 *   source-topics.ts    describes topics; target-topics.ts creates their copies, with the `mirror.*` settings
 *   close-topics.ts     stops the producers of a topic that exists already, and proves that none has written since its check
 *   open-copies.ts      ends a copy, and lets clients write; outdated-offsets.ts renews the offsets that groups had in it
 *   group-offsets.ts    consumer groups; share-groups.ts and share-states.ts have the jobs; saved-groups.ts restores both
 *   position-map.ts     old positions to new ones; dead-letters.ts passes the letters through it
 *   queue-parts.ts      names the topics of a queue that a selection misses
 *   cluster-state.ts    lists all that a cluster holds
 *
 * Keeping the records is not enough: other state refers to them. This is the one list of that state.
 *
 *     state            older metadata, rescue  refill                    move, restore         way back
 *     producer ids     skip ahead              skip ahead                copies get a range    a new producer
 *       and epochs                                                       of their own
 *     leader epochs    skip ahead              begin above the logs'     the target's own      the source's own
 *     commits          stay                    mapped to the new topic   mapped                mapped
 *     jobs             stay                    mapped to the new topic   mapped                mapped
 *     dead letters     stay                    keep their offsets        keep their offsets    mapped
 *     schedules        stay                    paused                    paused in the source  paused in both, and a
 *                                                                        or after a restore    delay becomes a time
 *
 * Counters skip in `controller/recovery/skipped-counters.ts`. "Mapped" means through a `PositionMap`: `sameOffsets` where the copy keeps
 * the offsets, and the offsets that the source assigns on the way back. A schedule refers to no offset, only to its own log.
 *
 * Invariants:
 * - A map keeps the order of positions, and points no further than the new log's end.
 * - A record is a finished job only if it is the copy of one. If that is unknown, a job runs again.
 * - A command names whatever it must leave out. docs/guarantees.md has what each procedure may repeat or lose.
 */
export type { BatchSink, Chunk, ChunkResult, SinkPosition } from './batch-sink.ts'
export { type CheckedEnd, closeTopics } from './close-topics.ts'
export {
  clusterState,
  readBrokerSettingKeys,
  readIfAllowed,
  readState,
  type Unreadable,
  unreadableText,
} from './cluster-state.ts'
export { isRetriedList, namesJobs, withTranslatedJobs } from './dead-letters.ts'
export { isTransient, MirrorError } from './errors.ts'
export { Follower } from './follower.ts'
export {
  type CopiedGroups,
  GroupCopier,
  isActive,
  joinGroups,
  readGroups,
  translatedCommits,
} from './group-offsets.ts'
export { ownSettingsOf, readGroupSettings, setGroupSettings } from './group-settings.ts'
export { Notices } from './notices.ts'
export { isOfTopic, type Opened, openCopies } from './open-copies.ts'
export { PartitionWriter } from './partition-writer.ts'
export { PartitionPositions, type PositionMap, sameOffsets } from './position-map.ts'
export { promotionFence } from './promotion-fence.ts'
export { readUnselectedQueueParts, unselectedQueueParts } from './queue-parts.ts'
export { awaitOpenTransactions, endOffsets, firstDifference, reachableEndOffsets, waitUntilQuiet } from './quiet.ts'
export { batchAt, noBytes, recordsAt, wholeBatchesOf } from './raw-fetch.ts'
export {
  type FollowedTopic,
  findResumePoints,
  hasSameContent,
  isSameBatch,
  RecordSeeker,
  type Stop,
} from './resume-point.ts'
export { checkNoWorkers, restoreGroups, type SavedGroups } from './saved-groups.ts'
export { isScheduleTopic, pausedKey, pauseSchedules, resumeCommand, targetsOf } from './schedules.ts'
export {
  activeShareGroups,
  keepShareProgress,
  readShareGroups,
  ShareGroupCopier,
  type SharePosition,
  withAddedPartitions,
} from './share-groups.ts'
export {
  checkReadable,
  copySelectorOf,
  type DescribedTopic,
  describeSource,
  describeTopics,
  inheritedKeys,
  type ListedTopic,
  policiesOf,
  type SourceTopic,
  selectorOf,
  tombstoneLifeMsOf,
} from './source-topics.ts'
export { markerChunk, TargetLog } from './target-log.ts'
export {
  checkTarget,
  checkWritable,
  ensureCopies,
  ensureTopics,
  lacksFittingSettings,
  type MirrorSettings,
  mirrorKeys,
  mirrorSettingsOf,
  movedEndOf,
  setMirrorState,
  setTopicSettings,
  sourceIdOf,
  targetProblemOf,
  topicPartitionsOf,
  weakeningsOf,
} from './target-topics.ts'
export { isInStepWithQuorum, unconfirmedViewOf } from './view-confirmation.ts'
