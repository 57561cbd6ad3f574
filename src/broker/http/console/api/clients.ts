import { type ClusterLoad, describeLoad } from '../../../../client/engine/index.ts'
import type { CallContext } from './call.ts'
import type { Input } from './input.ts'

export function clients(_input: Input, { withClient }: CallContext): Promise<ClusterLoad> {
  return withClient(describeLoad)
}
