/** The most that a command puts into one request. A cluster holds far more, so a change of all of it needs several requests. */

/** Rookery and Kafka refuse a request that changes more topics, partitions, settings or ACLs. */
export const maxChangesPerRequest = 10_000

/** The characters of all names and values. This is below a node's limits on all strings, and on the number of very long names. */
export const maxTextPerRequest = 3_000_000
