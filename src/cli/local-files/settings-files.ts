import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { decodeTextFile, hasKeyMaterial, messageOf } from '../../foundation/base/index.ts'
import { ConfigError, type ConfigInput } from '../../foundation/config/index.ts'

/** Input for `parseConfig`: the named file and this process's environment. Throws `ConfigError`. */
export function configInputOf(fileName: string | undefined): ConfigInput {
  const file = fileName === undefined ? undefined : readSettingsFile(fileName)
  return { file, fileName, env: process.env, hostName: hostname(), readFile: readSettingsFile }
}

/** Reads a text file in any usual encoding. Throws `ConfigError`. */
export function readSettingsFile(path: string): string {
  if (hasKeyMaterial(path)) {
    throw new ConfigError([{ key: undefined, message: 'Expected the path of a file, got PEM or base64 text' }])
  }
  try {
    return decodeTextFile(readFileSync(path))
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
    const message = isMissing ? `There is no file ${path}` : `Cannot read ${path}: ${messageOf(error)}`
    throw new ConfigError([{ key: undefined, message }], { cause: error })
  }
}
