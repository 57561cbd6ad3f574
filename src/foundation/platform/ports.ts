import type { X509Certificate } from 'node:crypto'
import type { Uuid } from '../base/index.ts'
import type { TlsIdentity } from './tls.ts'

/** All of a node's side effects, as one value that is passed down. */
export interface Platform {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly files: Files
  readonly network: Network
  readonly offload: Offload
  readonly memory: MemoryLimits
  /** The times of the calling thread. A simulation has none. */
  readonly loopTimes?: () => LoopTimes
  /** The used part of the calling thread's heap, garbage included. At 1 the process ends. A simulation has none. */
  readonly heapUse?: () => number
}

/** Totals since the thread's start. */
export interface LoopTimes {
  /** Time in which the event loop had work. */
  readonly busyMs: number
  /** Time in which the thread had a processor. */
  readonly cpuMs: number
}

/** The memory that is left for state, beside the code. `HeapBudget` divides it. */
export interface MemoryLimits {
  readonly threadBytes: number
  /** For all threads together. */
  readonly processBytes: number
  /** The memory of the machine or container, for the heaps and for buffers outside them. */
  readonly totalBytes: number
  /** The limits of the process, if `node.memory.bytes` has lowered the others. */
  readonly actual?: MemoryLimits
}

/** The side effects of a Kafka client. */
export type ClientPlatform = Pick<Platform, 'clock' | 'timers' | 'random' | 'network'>

/** A clock, and timers that go by it. */
export type Time = Pick<Platform, 'clock' | 'timers'>

export interface Clock {
  /** Wall clock, whole milliseconds since 1970. May jump: use it for timestamps, and `trustedNow` for expiry. */
  now(): number
  /** Milliseconds since some fixed moment, with a fraction; never goes back. Use it for every duration and deadline. */
  monotonic(): number
  /** See `trustedNow`. A clock without it is always believed, as a test's manual clock must be. */
  trusted?(use: TimeUse): number
  /** True while a test fakes the wall clock. A node then believes it. */
  isFaked?(): boolean
}

/** 'expiry' destroys something, and 'delivery' makes a scheduled record due. */
export type TimeUse = 'expiry' | 'delivery'

export interface Timers {
  /**
   * Runs `callback` once, `delayMs` (0 or more) from now at the earliest. A pending timer doesn't keep the process
   * alive, unless `keepsAlive` says so: during shutdown, a timer may be the only pending work.
   */
  set(delayMs: number, callback: () => void, options?: { readonly keepsAlive: boolean }): Timer
  /** Runs `callback` after the I/O of this turn of the event loop was handled. */
  defer(callback: () => void): void
  /** Runs `callback` when no promise is left to run, before any I/O or timer. Where it is missing, `defer` has to do. */
  readonly afterPromises?: ((callback: () => void) => void) | undefined
}

export interface Timer {
  /** No effect when it ran already or was cancelled. */
  cancel(): void
}

export interface Random {
  /** Uniform in [0, 1). */
  float(): number
  /** Uniform whole number in [0, end). `end`: 1 to 2^48. */
  int(end: number): number
  /** A random UUID (version 4) in Kafka's text form; never `zeroUuid`, never begins with '-'. */
  uuid(): Uuid
  bytes(length: number): Buffer
}

/**
 * Files. A path is absolute. Every error is a `FileError` with the operation, the path and the system's code
 * (ENOSPC, EIO, ENOENT ...). Written data is durable only after `sync` of the file, and a file's name (created,
 * renamed, removed) only after `syncDirectory` of its directory: the simulated disk forgets the rest at a crash.
 *
 * The `...Sync` calls run on the event loop: only for the page cache (small writes to a segment, hot reads). The others
 * go through the thread pool.
 */
export interface Files {
  /** True if the files end with the process, so that a sync means nothing. */
  readonly isVolatile: boolean
  /**
   * While `work` runs, short reads may block the event loop, which is much faster if the page cache has their data. For the
   * start, when no client waits. Absent where it would gain nothing.
   */
  withBlockingReads?<T>(work: () => Promise<T>): Promise<T>
  /**
   * False if the process has read nothing from a local disk since the last call. It tells a read that was slow for lack
   * of a processor from one that missed the page cache. Absent where the system doesn't count such reads.
   */
  hasReadFromDisk?(): boolean
  /** Memory that a handle in 'direct' mode can write. Its content is undefined. */
  allocateAligned(sizeBytes: number): Buffer
  /** 'create' makes the file when it is missing; all modes but 'read' can write. */
  open(path: string, mode: OpenMode): Promise<FileHandle>
  openSync(path: string, mode: OpenMode): FileHandle
  /** Whole content; undefined when there is no such file. Throws when it is larger than `maxBytes`. */
  readFile(path: string, maxBytes: number): Promise<Buffer | undefined>
  /**
   * As `FileHandle.read`, but past Linux's page cache, which may hold bytes that the disk lacks. Undefined if the file
   * system refuses that. On other systems it is a plain read.
   */
  readFromDisk(path: string, target: Uint8Array, position: number): Promise<number | undefined>
  /** The directory's entries, sorted by name. Undefined if the directory does not exist. */
  list(path: string): Promise<readonly DirectoryEntry[] | undefined>
  stat(path: string): Promise<FileStat | undefined>
  /** The kind of the entry itself: a link is not followed. Undefined if there is none. */
  kindOf(path: string): Promise<'file' | 'directory' | 'link' | undefined>
  /** Creates the directory and its parents. No error if it exists. */
  makeDirectory(path: string): Promise<void>
  /** Creates one directory, whose parent must exist. No error if the directory exists. */
  makeDirectorySync(path: string): void
  /** Replaces `to`. Both in one file system. */
  rename(from: string, to: string): Promise<void>
  /** Synchronous `rename`, for a directory whose files are being accessed by path. */
  renameSync(from: string, to: string): void
  /** One file; no error when it is not there. */
  remove(path: string): Promise<void>
  /** Removes a directory if it is empty. No error if it has entries or does not exist. */
  removeDirectory(path: string): Promise<void>
  /** A directory with all that is inside; no error when it is not there. Only for one from `makeTemporaryDirectory`. */
  removeTree(path: string): Promise<void>
  /** Makes the names inside `path` durable. */
  syncDirectory(path: string): Promise<void>
  /**
   * Takes the exclusive right to use a directory, for as long as this process lives or until `release`; the lock of a dead
   * process doesn't count. Throws `DirectoryLockedError` (with the holder) when another process, or another
   * node in this one, holds it.
   */
  lockDirectory(path: string): Promise<DirectoryLock>
  /** Bytes free and total of the file system that holds `path`. */
  space(path: string): Promise<{ readonly freeBytes: number; readonly totalBytes: number }>
  /**
   * Files and sockets that this process may have open at a time; infinity when the system sets no limit or doesn't
   * tell.
   */
  maxOpen(): Promise<number>
  /** A new empty directory for temporary data, whose name begins with `prefix`. */
  makeTemporaryDirectory(prefix: string): Promise<string>
}

/**
 * 'direct' is 'write' that bypasses the page cache where the system can, and syncs each write at once.
 * Its asynchronous writes take whole blocks from `allocateAligned`, and its `sync` covers only its own writes.
 */
export type OpenMode = 'read' | 'write' | 'create' | 'direct'

/** The unit of reads and writes that bypass the page cache. */
export const diskBlockBytes = 4096

export interface DirectoryEntry {
  readonly name: string
  /** For a link, the kind of its target; 'file' if the target can't be reached. */
  readonly kind: 'file' | 'directory'
  readonly isLink?: true
}

export interface FileStat {
  readonly sizeBytes: number
  readonly modifiedMs: number
  readonly kind: 'file' | 'directory'
}

export interface DirectoryLock {
  /**
   * Throws `FileError` if the path no longer leads to the locked directory, as after a mount. So does every call that would
   * open, create, rename or remove something below that path. Absent where a directory cannot be replaced.
   */
  readonly check?: () => Promise<void>
  release(): Promise<void>
}

/** One open file. Positions and lengths are in bytes. Writes by position: there is no cursor. */
export interface FileHandle {
  readonly path: string
  /** Current size. */
  sizeSync(): number
  /**
   * Writes all of `chunks`, one after the other, from `position`. After an error any part of them may be in the file.
   */
  writeSync(chunks: readonly Uint8Array[], position: number): void
  write(chunks: readonly Uint8Array[], position: number): Promise<void>
  /**
   * Fills `target` from `position`; returns how many bytes there were (fewer than asked only at the end of the file).
   */
  readSync(target: Uint8Array, position: number): number
  read(target: Uint8Array, position: number): Promise<number>
  truncate(sizeBytes: number): Promise<void>
  truncateSync(sizeBytes: number): void
  /**
   * fdatasync: all that was written before the call is durable when it resolves. After one failure, every later sync
   * fails.
   */
  sync(): Promise<void>
  /** Only when no call on it is in flight. */
  close(): Promise<void>
  /** Synchronous `close`. Not for deleted files: their last close frees their blocks, which is slow. */
  closeSync(): void
}

/** TCP. */
export interface Network {
  /** Port 0 picks a free one. Throws `NetworkError` (EADDRINUSE, EACCES ...). */
  listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<Listener>
  /** Resolves when connected. Throws `NetworkError` (ECONNREFUSED, ETIMEDOUT ...). */
  connect(options: ConnectOptions): Promise<Socket>
  /** All addresses of a name; none if the look-up fails. Absent in a network whose names stand for one machine each. */
  addressesOf?(host: string): Promise<readonly string[]>
  /** The resolver that `connect` uses. Absent if each connection looks up its own name, as in an application's client. */
  readonly resolver?: NameResolver | undefined
}

/** See `resolver.ts`. Its calls never reject. */
export interface NameResolver {
  /** The addresses to connect to. They may be those of an earlier look-up. */
  resolve(host: string): Promise<LookUp>
  /** The name server's response, however long it takes. */
  lookUp(host: string): Promise<LookUp>
}

/** The result of one look-up of a host name. */
export interface LookUp {
  /** Empty if the look-up failed. */
  readonly addresses: readonly string[]
  /** EAI_AGAIN if no name server has answered. ENOTFOUND if the name does not exist, and on some systems for both. */
  readonly systemCode?: string
  readonly durationMs: number
}

export interface ConnectOptions {
  readonly host: string
  /** One of `addressesOf(host)`. A certificate is still checked against `host`. */
  readonly ipAddress?: string | undefined
  readonly port: number
  /** Includes the TLS handshake. */
  readonly timeoutMs: number
  readonly tls?: TlsIdentity
  /** Ends a pending attempt with ECANCELED, so that it does not keep the process alive. */
  readonly signal?: AbortSignal | undefined
}

export interface ListenOptions {
  /** '0.0.0.0' and '::' are all addresses; 'localhost' is 127.0.0.1 and, where there is one, ::1, on the same port. */
  readonly host: string
  readonly port: number
  /** The most connections that the system queues until they are accepted. */
  readonly backlog?: number | undefined
  /**
   * Called for each connection, so a new identity applies from the next one on. A socket is passed on before its
   * handshake, so that it can be counted, refused or timed out. `start` begins the handshake.
   */
  readonly tls?: () => TlsIdentity
}

export interface Listener {
  readonly host: string
  readonly port: number
  /** Stops accepting; connections that were accepted stay. */
  close(): Promise<void>
}

/** A connected TCP socket with TCP_NODELAY. Data flows as soon as handlers are set. */
export interface Socket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  /** The peer's verified certificate. Undefined without TLS, or if the peer showed none. */
  readonly peerCertificate?: X509Certificate | undefined
  /** Sets the handlers, once. `onClose` is called exactly once, last, also after `destroy`. */
  start(handlers: SocketHandlers): void
  /**
   * Queues `chunks` as one write. They must not change until they are written: `onWritten`, when given, runs then (or
   * when the socket closes without having written them). False: more than the socket's mark is queued, wait for
   * `onDrain`. With `isLastOfTurn` the socket need not wait for further writes to share a system call.
   */
  write(chunks: readonly Uint8Array[], onWritten?: () => void, isLastOfTurn?: boolean): boolean
  /** Bytes queued and not yet handed to the system. */
  readonly queuedBytes: number
  /** Stops and resumes `onData`. */
  pause(): void
  resume(): void
  /** Closes after what is queued was written. */
  end(): void
  /** Closes at once. The system goes on sending the bytes that it has taken, if need be for minutes. */
  destroy(): void
  /** As `destroy`, but the system drops the bytes that have not reached the peer. Only for a socket from `connect`. */
  discard?(): void
}

export interface SocketHandlers {
  /**
   * A client of a TLS listener has sent its ClientHello. `respond` does the costly part of the handshake, unless the client
   * has left by then. Without this handler, the socket responds at once.
   */
  onClientHello?(respond: () => void): void
  /**
   * The handshake of a socket from a TLS listener is done: `peerCertificate` is known, and writing is allowed. A failed
   * handshake calls `onClose` with a `HandshakeError` instead.
   */
  onSecure?(): void
  /** `chunk` is valid only until the handler returns. Its memory is then reused. */
  onData(chunk: Buffer): void
  /**
   * Called after each `onData`: the most that the next read should take; 0 for no limit. The first read takes 8 KiB at
   * most. A socket that has the bytes in memory anyway may deliver more.
   */
  nextReadBytes?(): number
  onDrain?(): void
  /** The peer has ended its side, and the handler must call `end`. Otherwise the socket ends by itself. It may be called again. */
  onEnd?(): void
  /** The peer ended its side or the connection broke; `error` tells why in the second case. */
  onClose(error: Error | undefined): void
}

/** Work of more than a few milliseconds, off the event loop; runs inline when simulated. */
export interface Offload {
  /**
   * An error of the task rejects with an `OffloadError` of the same message. Inputs and results are structured-cloned;
   * Buffers come back as Uint8Array. `input` must not change until then: it is cloned when a worker is free.
   */
  run<Input, Output>(task: OffloadTask<Input, Output>, input: Input, account?: ChargedAccount): Promise<Output>
}

/** The client that is charged for work which runs outside its request's handler. */
export interface ChargedAccount {
  /** Charges time of an event loop that has just been used. */
  charge(usedMs: number): void
  chargeWorker(usedMs: number): void
  /** Resolves in a later turn of the client, which is charged. Absent if another thread schedules the client. */
  queueTurn?(): Promise<void>
}

/**
 * A pure function that a worker can load by itself: exported as `name` from the module at `module`, which
 * `rolldown.config.ts` names as an entry, so that the package has both.
 */
export interface OffloadTask<Input, Output> {
  /** `import.meta.url` of the module that exports `run` under `name`. */
  readonly module: string
  readonly name: string
  /** The bytes that the task works on. A small task passes large ones that wait. */
  readonly sizeOf?: (input: Input) => number
  /** True if the task may run for seconds. Only one such task runs at a time, so that a worker is left for the others. */
  readonly isLong?: (input: Input) => boolean
  readonly run: (input: Input) => Output
}

/**
 * Operating system threads, each with its own event loop, for parts of a node that must not be starved. Not part of
 * `Platform`: a simulation has no threads, and runs those parts on its own event loop.
 */
export interface Threads {
  /** `input` is structured-cloned. A failure to start the program is reported through `onEnd`. */
  start<Input>(program: ThreadProgram<Input>, input: Input): Thread
}

/** Threads that serve connections, and talk to each other directly. */
export interface ThreadGroups {
  /** False if this runtime cannot hand a socket to another thread. */
  readonly canGiveSockets: boolean
  /** Starts the members 1 to `count - 1` of a group. The caller is member 0. `input` is as in `Threads.start`. */
  startGroup<Input>(program: GroupProgram<Input>, count: number, input: Input): GroupThread[]
}

/** A `ThreadProgram` for the members of a group. */
export interface GroupProgram<Input> {
  readonly module: string
  readonly name: string
  readonly run: (member: GroupMember, input: Input) => void
}

export interface GroupMember {
  readonly index: number
  readonly platform: Platform
  /** By member. Undefined at this member's own index. */
  readonly ports: readonly (ThreadPort | undefined)[]
  /** Receives the sockets of `giveSocket`, in order with the messages of member 0. Call once, before any arrives. */
  onSocket(listener: (socket: GivenSocket, note: unknown) => void): void
  /** The time that the member's event loop has been busy. Absent if it has no loop of its own. */
  readonly busyMs?: () => number
  /** Set if the members share the event loop of member 0. Objects that cannot be cloned then reach them in it. */
  readonly shared?: unknown
}

export interface GivenSocket {
  /** Call once. `tls` is as in `ListenOptions`. */
  open(tls: ListenOptions['tls']): Promise<Socket>
}

export interface GroupThread extends Thread {
  /** Moves an accepted socket that was not started to the thread. It is unusable here afterwards. */
  giveSocket(socket: Socket, note: unknown): void
}

/** A program that a thread can load by itself, as it does an `OffloadTask`. */
export interface ThreadProgram<Input> {
  /** `import.meta.url` of the module that exports the program under `name`. */
  readonly module: string
  readonly name: string
  /** Runs in the thread, which goes on until it is stopped. An uncaught exception ends the thread. */
  readonly run: (port: ThreadPort, input: Input) => void
}

/** One end of the message channel between a thread and its parent. */
export interface ThreadPort {
  /**
   * Messages are structured-cloned, and come in order; those of a thread that ended are dropped. The buffers in `moved`
   * are transferred, and become unusable here. Throws for what can't be cloned.
   */
  post(message: unknown, moved?: readonly ArrayBuffer[]): void
  /** Call once. Messages are queued until then. */
  onMessage(listener: (message: unknown) => void): void
}

/** The parent's handle to a thread. The thread keeps the process alive. */
export interface Thread extends ThreadPort {
  /** Called once when the thread has ended, after all its messages. `error` is its uncaught exception, if any. */
  onEnd(listener: (error: Error | undefined) => void): void
  /** Terminates the thread immediately. Resolves when it has ended. */
  stop(): Promise<void>
}
