/**
 * typed-input: reads what people type. The command line and the console share it, so they accept and refuse the same input.
 *
 *   positions.ts  an offset or a time in a partition
 *   numbers.ts    whole numbers; duration.ts has durations
 *   acl-parts.ts  the user and the resource of an ACL
 *
 * Nothing here imports from another directory, so that the console's page can use it. A time without a zone is therefore read in
 * the zone of whoever typed it.
 */

export {
  aclNameText,
  aclPatternOf,
  aclPrincipalOf,
  hasStrayBlank,
  newAclPatternOf,
  newAclPrincipalOf,
  withoutStrayBlanks,
} from './acl-parts.ts'
export { maxDelayMs, type ParsedTime, parseDelay, parseDuration } from './duration.ts'
export { isTimeInSeconds, parseWholeNumber, ungrouped } from './numbers.ts'
export { type From, type Froms, fromsText, parsePosition, parsePositions } from './positions.ts'
