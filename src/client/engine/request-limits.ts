/** The most that a command puts into one request. A cluster holds far more, so a change of all of it needs several requests. */

/** Rookery and Kafka refuse a request that changes more topics, partitions, settings or ACLs. */
export const maxChangesPerRequest = 10_000

/** The characters in the fields that can be long. This is far below a node's limit on strings, and holds under 200 very long names. */
export const maxTextPerRequest = 3_000_000

/** The groups or transactional ids that one request asks about. This is below a node's limits on very long names. */
export const idsPerRequest = 200
