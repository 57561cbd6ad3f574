/**
 * platform: all access to the operating system. Clock and timers, randomness, files, TCP, and work off the event loop.
 *
 * Above this directory nothing reads a clock, draws a random number, sets a timer or opens a file or socket directly; that
 * is what lets a whole node, and a whole cluster, run in one process from one seed.
 *
 *   ports.ts        the contract: read it first; every comment there binds both implementations
 *   errors.ts       the error classes
 *   tls.ts          TLS settings and `TlsIdentity`; real/tls/ reads and checks the files
 *   tls-failures.ts explanations of failed handshakes
 *   disk-room.ts    whether a disk that was full has room again
 *   replace-file.ts a small file as a whole, over the port; open-if-exists.ts opens a file that may be missing
 *   object-store.ts the port for backups and tiered storage; directory-store.ts and real/object-stores/ implement it
 *   resolver.ts     look-ups of host names that survive a slow or dead name server
 *   waiting.ts      pauses, deadlines and turns of the event loop, over the port
 *   loop-clock.ts   time without this event loop's pauses, for failure detectors
 *   pacer.ts        long work in turns of the event loop; byte-limiter.ts limits its bytes per second
 *   heap-shares.ts  the shares of the heap for state, requests and responses
 *   heap-budget.ts  the memory budget for accumulated state; heap-clients.ts tells its clients apart, memory-limits.ts sizes it
 *   trusted-time.ts the time that every expiry goes by
 *   real/           Node: `createRealPlatform`, `createRealThreads`
 *   memory/         files that live as long as the process: `createMemoryFiles`
 *
 * Everything runs on the event loop of the caller, apart from the asynchronous calls of `Files` (libuv's thread pool)
 * and offloaded tasks (worker threads, started with the first task).
 *
 * Invariants that callers build on:
 * - Bytes are durable after `sync`, names after `syncDirectory`, and not before: a file handle whose sync failed
 *   fails each later one, since the system has dropped the pages by then.
 * - A directory lock is held by one node at most, also across containers.
 * - No call by path begins in a directory that has taken the place of a locked one.
 * - All writes to a socket in one turn of the loop leave in one system call.
 * - Timers and idle workers don't keep the process alive; sockets, listeners, calls and tasks under way do.
 */
export { ByteLimiter } from './byte-limiter.ts'
export { hasRoomFor } from './disk-room.ts'
export {
  adviseStoppingNode,
  DirectoryLockedError,
  FileError,
  HandshakeError,
  isDiskFull,
  isOutOfFiles,
  NetworkError,
  OffloadError,
  TlsError,
  UnsupportedSystemError,
} from './errors.ts'
export {
  createHeapTable,
  type HeapAccount,
  HeapBudget,
  type HeapBudgetOptions,
  type HeapKind,
  HeapTooSmallError,
  heapKinds,
  type TopClient,
} from './heap-budget.ts'
export { clientNameOf, type HeapClient } from './heap-clients.ts'
export { heapShares } from './heap-shares.ts'
export { LoopClock } from './loop-clock.ts'
export { machinesOf } from './machines.ts'
export { createMemoryFiles } from './memory/memory-files.ts'
export { lowerMemoryLimits } from './memory-limits.ts'
export { type ListOptions, type ObjectStore, ObjectStoreError, type StoredObject } from './object-store.ts'
export { offloadFor } from './offload-for.ts'
export { openIfExists } from './open-if-exists.ts'
export { Pacer } from './pacer.ts'
export type {
  ChargedAccount,
  ClientPlatform,
  Clock,
  DirectoryEntry,
  DirectoryLock,
  FileHandle,
  Files,
  GivenSocket,
  GroupMember,
  GroupProgram,
  GroupThread,
  Listener,
  ListenOptions,
  LookUp,
  LoopTimes,
  MemoryLimits,
  Network,
  Offload,
  OffloadTask,
  OpenMode,
  Platform,
  Random,
  Socket,
  SocketHandlers,
  Thread,
  ThreadGroups,
  ThreadPort,
  ThreadProgram,
  Threads,
  Time,
  Timer,
  Timers,
  TimeUse,
} from './ports.ts'
export { diskBlockBytes } from './ports.ts'
export { hasRoomForWasmMemory } from './real/address-space.ts'
export { createAuthority, issueCertificate, type KeyAndCertificate } from './real/certificates/certificate-authority.ts'
export { createClientPlatform } from './real/client-platform.ts'
export { directoryLockHolder } from './real/disk/directory-lock.ts'
export { machineFiles } from './real/disk/files.ts'
export { fileErrorOfLevel, loadLevel, tryHardLink } from './real/disk/level.ts'
export { checkLockedPath } from './real/disk/locked-paths.ts'
export { createHdrHistogram } from './real/hdr-histogram.ts'
export { areTimersFaked, isDateFaked, nativeTimers } from './real/native-timers.ts'
export { readUrl, tokenSource } from './real/network/identity-provider.ts'
export { type ReservedPort, reservePort } from './real/network/reserved-port.ts'
export { openObjectStore } from './real/object-stores/open-store.ts'
export { maxStolenShare, meterStolenTime, processorTicks } from './real/processor-ticks.ts'
export { createRealPlatform, realResolver } from './real/real-platform.ts'
export { releaseVersion } from './real/release-version.ts'
export { createRealThreads } from './real/threads/threads.ts'
export {
  type AcceptTls,
  certificateProblem,
  loadAcceptTls,
  loadTlsIdentity,
  selfSignedCertificate,
} from './real/tls/load-tls.ts'
export { zlibChunks } from './real/zlib-chunks.ts'
export { replaceFile } from './replace-file.ts'
export { Resolver } from './resolver.ts'
export { type ErrorCodec, ThreadChannel } from './thread-channel.ts'
export {
  authorityOf,
  type KeyStoreConfig,
  maxStoreBytes,
  type NamedText,
  subjectOf,
  type TextPart,
  type TlsConfig,
  type TlsIdentity,
  type TlsVersion,
  type TrustStoreConfig,
  withoutExpiredEnd,
} from './tls.ts'
export { tlsText } from './tls-failures.ts'
export { clockToleranceMs, trustedNow } from './trusted-time.ts'
export { nextTurn, pause, pauseUnlessAborted, within } from './waiting.ts'
