/**
 * cron: the expressions of repeated records. The scheduler evaluates them, and so does a move that produces such a record
 * again in another cluster.
 */
export { ambiguityOf, Repeats } from './repeats.ts'
