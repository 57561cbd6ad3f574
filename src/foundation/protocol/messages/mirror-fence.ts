import { array, string } from '../encoding/schema.ts'

/**
 * Only Rookery has this field. A mirror names the copies that a request changes, each with the last `mirror.state` in which
 * the change is right. The whole request gets FENCED_STATE_EPOCH if a promotion has taken one of them further.
 */
export const mirrorFence = <const Versions extends `${number}+`>(versions: Versions) =>
  array({ topic: string(), lastState: string() }, { versions, tag: 10_050 })
