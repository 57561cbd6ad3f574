import { addressText } from '../../foundation/base/index.ts'
import { namesOnlyItself, type ParsedConfig } from '../../foundation/config/index.ts'
import type { Files } from '../../foundation/platform/index.ts'
import { CoordinationError } from './coordination-error.ts'
import { checkNoLoginRequired } from './peers/login-requirement.ts'
import { MetadataDirectory } from './raft/metadata-directory.ts'

/**
 * Runs the steps of a start that only read the metadata directory and the mark file, and throws their errors. Returns the
 * warning that the start would log. `checkWritable` throws the `FileError` of a write to that path.
 */
export async function checkControlPlaneStart(
  files: Files,
  config: ParsedConfig,
  checkWritable: (path: string) => Promise<void>,
): Promise<string | undefined> {
  if (config.zookeeper !== undefined) return undefined
  const directory = new MetadataDirectory(files, config)
  const found = await directory.inspect()
  if (config.isAlone) directory.checkAlone(found)
  else {
    if (config.controllerLogin === undefined) await checkNoLoginRequired(files, directory.path)
    if (!found.hasLog && found.path !== undefined && hasNobodyToJoin(config))
      throw new CoordinationError('wrong-cluster', directory.lossOfLog(found.path))
  }
  const { mark } = directory
  if (mark === undefined || (await mark.formerClusterId()) !== undefined) return undefined
  return await checkWritable(mark.path).then(
    () => undefined,
    (error: unknown) => mark.warningOf(error),
  )
}

function hasNobodyToJoin(config: ParsedConfig): boolean {
  const [own] = config.controllerListeners
  const advertised = own && addressText({ host: own.advertisedHost ?? own.host, port: own.advertisedPort ?? own.port })
  return namesOnlyItself(config) || config.quorumBootstrapServers.map(addressText).join() === advertised
}
