/** The part of the client that completion loads late. A late import of the whole client would make every command load all of it. */
export { Cluster, listGroups, registeredBrokers } from '../../client/engine/index.ts'
