import type { Platform } from '../ports.ts'
import { createClientPlatform } from './client-platform.ts'
import { RealFiles } from './files.ts'
import { realMemoryLimits } from './memory-limits.ts'
import { RealOffload } from './offload.ts'

/** The operating system through Node. Several in one process share the directory locks and the workers. */
export function createRealPlatform(): Platform {
  return { ...createClientPlatform(), files: new RealFiles(), offload: realOffload, memory: realMemoryLimits() }
}

/** One pool: many brokers in the process of a test do not each start threads. */
const realOffload = new RealOffload()
