import type { Offset, Uuid } from '../base/index.ts'
import type { TopicConfig } from '../config/index.ts'
import type { LogEnvironment, LogHost } from './environment.ts'
import type { Journal } from './journal/journal.ts'
import type { LoadedLog } from './partition-loader.ts'

export interface LocalLogOptions {
  readonly environment: LogEnvironment
  readonly host: LogHost
  readonly journal: Journal
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly directory: string
  readonly config: TopicConfig
  readonly loaded: LoadedLog
  readonly cleanedOffset: Offset
}
