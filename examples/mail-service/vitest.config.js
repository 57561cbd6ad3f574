import { defineConfig } from 'vitest/config'

// A broker's start takes some seconds on a busy machine.
export default defineConfig({ test: { testTimeout: 60_000, hookTimeout: 60_000 } })
