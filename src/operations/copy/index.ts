/**
 * copy: what a mirror, a backup and a refill share. Records go from a *source* to a *target*. The source is a cluster, a
 * backup or set-aside logs. On the way back of a move the two clusters keep these names, although the records flow back.
 *
 *   follower.ts         fetches a source's batches for a `BatchSink`; resume-point.ts decides where it goes on
 *   target-log.ts       the sink that appends them to a target at their offsets; partition-writer.ts feeds it from files
 *   source-topics.ts    describes topics; target-topics.ts creates their copies, with the `mirror.*` settings
 *   open-copies.ts      ends a copy, and lets clients write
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
 * Counters skip in `controller/skipped-counters.ts`. "Mapped" means through a `PositionMap`: `sameOffsets` where the copy keeps
 * the offsets, and the offsets that the source assigns on the way back. A schedule refers to no offset, only to its own log.
 *
 * Invariants:
 * - A map keeps the order of positions, and points no further than the new log's end.
 * - A record is a finished job only if it is the copy of one. In doubt a job runs again.
 * - A command names whatever it must leave out. docs/guarantees.md has what each procedure may repeat or lose.
 */
export { type BatchSink, type Chunk, type ChunkResult, type SinkPosition } from './batch-sink.ts'
export {
  type Unreadable,
  clusterState,
  readBrokerSettingKeys,
  readIfAllowed,
  readState,
  unreadableText,
} from './cluster-state.ts'
export { isRetriedList, namesJobs, withTranslatedJobs } from './dead-letters.ts'
export { MirrorError, isTransient } from './errors.ts'
export { Follower } from './follower.ts'
export {
  type CopiedGroups,
  GroupCopier,
  isActive,
  joinGroups,
  listAllGroups,
  readGroups,
  translatedCommits,
} from './group-offsets.ts'
export { ownSettingsOf, readGroupSettings, setGroupSettings } from './group-settings.ts'
export { Notices } from './notices.ts'
export { type Opened, isOfTopic, openCopies } from './open-copies.ts'
export { PartitionWriter } from './partition-writer.ts'
export { PartitionPositions, type PositionMap, sameOffsets } from './position-map.ts'
export { readUnselectedQueueParts, unselectedQueueParts } from './queue-parts.ts'
export { endOffsets, firstDifference, reachableEndOffsets, waitUntilQuiet } from './quiet.ts'
export { batchAt, noBytes, recordsAt, wholeBatchesOf } from './raw-fetch.ts'
export { type FollowedTopic, type Stop, findResumePoints, hasSameContent, isSameBatch } from './resume-point.ts'
export { type SavedGroups, checkNoWorkers, restoreGroups } from './saved-groups.ts'
export { isScheduleTopic, pauseSchedules, pausedKey, resumeCommand } from './schedules.ts'
export {
  ShareGroupCopier,
  type SharePosition,
  activeShareGroups,
  readShareGroups,
  withAddedPartitions,
} from './share-groups.ts'
export {
  type DescribedTopic,
  type ListedTopic,
  type SourceTopic,
  checkReadable,
  copySelectorOf,
  describeSource,
  describeTopics,
  inheritedKeys,
  policiesOf,
  selectorOf,
  tombstoneLifeMsOf,
} from './source-topics.ts'
export { TargetLog, markerChunk } from './target-log.ts'
export {
  type MirrorSettings,
  checkTarget,
  checkWritable,
  ensureCopies,
  ensureTopics,
  lacksFittingSettings,
  mirrorKeys,
  mirrorSettingsOf,
  movedEndOf,
  placesOf,
  setMirrorState,
  setTopicSettings,
  sourceIdOf,
  weakeningsOf,
} from './target-topics.ts'
