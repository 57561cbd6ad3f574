/**
 * The brokers' static retention settings, by `<broker id>.<topic key>`. As in `tiered-store.ts`, they are the settings of a broker
 * resource whose name is no broker id. A cluster in which every broker has the built-in defaults has none.
 *
 * `<broker id>.disk` has the broker's directory ids. `<broker id>.<topic key>.file` is the value of its settings file, if that differs.
 */
export const retentionResource = { resourceType: 'broker', resourceName: 'retention' } as const
