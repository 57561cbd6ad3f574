/**
 * The brokers' static retention settings, by `<broker id>.<topic key>`. As in `tiered-store.ts`, they are the settings of a broker
 * resource whose name is no broker id. A cluster in which every broker has the built-in defaults has none.
 */
export const retentionResource = { resourceType: 'broker', resourceName: 'retention' } as const
