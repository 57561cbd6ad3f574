/** The input and the output of `planDeploy`. */
import type { Machine, RemovedMachine } from '../init/cluster-plan.ts'
import type { NodeStatus } from './agent/change-node.ts'
import type { Release } from './archive.ts'

/** The cluster as the directory and the command line describe it. */
export interface Wanted {
  readonly clusterId: string
  readonly machines: readonly WantedMachine[]
  readonly removed: readonly RemovedMachine[]
  /** Hosts of `machines` that this run leaves alone. */
  readonly skipped: readonly string[]
  /** One for each architecture. Without any, each host keeps its release. */
  readonly releases: readonly Release[]
  /** Files that were edited on a host may be overwritten. */
  readonly dropsEdits: boolean
  readonly allowsDeletion?: boolean | undefined
  readonly allowsLockOut?: boolean | undefined
  readonly lacksSharedSettings?: boolean
  /** Undefined for `rookery install`, which has only one machine's directory. */
  readonly history?: DirectoryHistory
  /** The admin's login, if `rookery init` has ever changed its password. */
  readonly changedAdmin?: Login | undefined
  readonly nowMs: number
}

export interface Login {
  readonly name: string
  readonly password: string
}

export interface DirectoryHistory {
  /** This computer and the directory's path. */
  readonly place: string
  /** The deploys that this copy of the directory has made or caught up with. */
  readonly deployIds: readonly string[]
  /** See `revisionsOf`. */
  readonly revisions?: readonly string[]
  /** True if Git shows that the checkout is from before that deploy. */
  readonly isBefore?: (note: DeployNote) => boolean
  /** The reason why `deploys.txt` cannot be read. The file then counts as missing. */
  readonly readProblem?: string | undefined
}

/** A host's note of the last deploy that changed the cluster. */
export interface DeployNote {
  readonly id: string
  readonly time: string
  /** The computer and the directory's path. The hosts store it under this name. */
  readonly place: string
  /** False if the directory was read-only, and so lacks the id. */
  readonly isInFolder: boolean
  readonly hasSharedSettings: boolean
  /** Set if the directory was a clean checkout. */
  readonly revision?: string | undefined
  /** Git's id of the deployed cluster.properties, if the directory was a checkout. The file may be committed only afterwards. */
  readonly settingsId?: string | undefined
}

export interface WantedMachine extends Machine {
  /** The node's own settings, merged with those for all nodes. */
  readonly settings: string
  /** For each line of `settings`, the operator's file and line. */
  readonly locations?: readonly string[]
  /** Settings that `install.sh` may have installed. A line that is in none of them was edited on the host. */
  readonly scriptSettings: readonly string[]
  readonly users: string
  /** Contents of ca.pem. */
  readonly authorities: string
  /** Contents of node.pem. */
  readonly keyAndCertificate: string
}

/** The admin's client settings, and the contents of the stores that they name, in base64. They work on any host. */
export interface Admin extends Readonly<Record<'settings' | 'truststore' | 'keystore', string>> {
  /** The newest first. */
  readonly formerPasswords: readonly string[]
}

/** Files of a node. A missing one is empty. */
interface NodeFiles {
  readonly settings: string
  readonly unit: string
  readonly authorities: string
  /** node.pem without its key, which never leaves the host. */
  readonly certificate: string
}

export type HostState = UnreachableHost | ReachedHost

export interface UnreachableHost {
  readonly host: string
  readonly fault: string
  /** The message is that of ssh or sudo. Otherwise the host has failed to run a check. */
  readonly isLoginError: boolean
}

export interface ReachedHost extends NodeStatus {
  readonly host: string
  readonly fault?: undefined
  /** As Node names it, or as `uname` does if Rookery has no archive for it. */
  readonly architecture: string
  /** Undefined if systemd is not running. */
  readonly systemdVersion: number | undefined
  /** The host's clock minus the operator's. */
  readonly clockOffsetMs: number
  /** The releases that have a directory on the host. */
  readonly staged: readonly Release[]
  /** The file that `rookery` on the PATH leads to, and its version. Both are empty if there is none. */
  readonly command: { readonly path: string; readonly version: string }
  readonly installed: NodeFiles
  /** The files as the last deploy left them. They are empty on a host of `install.sh`. */
  readonly deployed: NodeFiles
  /** The text of the unit's drop-ins. */
  readonly dropIns: string
  readonly isEnabled: boolean
  /** An earlier change was interrupted, so the node may run with any of its files. */
  readonly isUnfinished: boolean
  /** The settings and units from before and after that change. */
  readonly unfinishedFiles: readonly Pick<NodeFiles, 'settings' | 'unit'>[]
  /** Undefined until release 0.11 or later has changed the cluster. */
  readonly note?: DeployNote | undefined
  /** The other machines whose names the host cannot resolve. */
  readonly unknownPeers: readonly string[]
  /** The names in the node's home directory. */
  readonly homeEntries: readonly string[]
  /** Mount points of /etc/fstab that are not mounted. */
  readonly unmounted: readonly string[]
  readonly listeningPorts: readonly number[]
  /** The data directories of the installed and of the wanted settings. */
  readonly directories: readonly DirectoryState[]
  /** The result of `start --check` with the wanted files. Undefined if the host has no release to run. */
  readonly check: { readonly ok: boolean; readonly output: string } | undefined
}

export interface DirectoryState {
  readonly path: string
  /** The path without links. */
  readonly realPath: string
  readonly hasPartitions: boolean
  /** From meta.properties. Undefined if no node has used the directory. */
  readonly owner: { readonly clusterId: string; readonly nodeId: number } | undefined
  /** It has files and belongs to another user, so it is not ours to hand to the node. */
  readonly isForeign: boolean
}

export interface ClusterView {
  /** Null while the quorum has no leader. */
  readonly controllerId: number | null
  /** All brokers, up or down. */
  readonly brokers: readonly BrokerView[]
  /** Ids of the nodes whose vote belongs to the directory that they have now. */
  readonly voterIds: readonly number[]
  /** The dynamic settings for all brokers, without the secret ones. They win over the files. */
  readonly dynamicSettings: ReadonlyMap<string, string>
  /** The topics that are not internal, each with the retention settings that it overrides. Undefined if they are unknown. */
  readonly topics?: readonly { readonly name: string; readonly ownKeys: readonly string[] }[] | undefined
  readonly hasFormerAdminPassword?: boolean
}

interface BrokerView {
  readonly id: number
  /** `host:port`. Null unless the broker is up. */
  readonly address: string | null
  readonly replicas: number
  /** The partitions that have no other replica. */
  readonly onlyCopies?: readonly string[]
  /** The files of a skipped machine. They are read only during a change of the CA. */
  readonly certificates?: { readonly authorities: string; readonly certificate: string }
}

/** The files that a step installs on one host. */
export interface NodeChange {
  readonly machine: WantedMachine
  readonly release: Release
  readonly unit: string
  /** The data directories to create, or to hand to the node's user. */
  readonly directories: readonly string[]
  /** The installed settings, or the wanted ones on a new host. They name the HTTP port of the running node. */
  readonly formerSettings: string
  /** The cluster has a controller, so the node has started only when it is ready. */
  readonly mustJoin: boolean
  /** A healthy node to compare with, if this one cannot be probed with its earlier files. */
  readonly referenceNodeId?: number | undefined
  /** The differences, for the operator. */
  readonly reasons: readonly string[]
}

/** A host that has passed its checks. */
export interface Target {
  readonly machine: WantedMachine
  readonly host: ReachedHost
  readonly change: NodeChange
  readonly needsRestart: boolean
}

export type Step =
  /** The node reloads them while it runs. */
  | { readonly kind: 'certificates'; readonly machine: WantedMachine }
  /** Installs only ca.pem. */
  | { readonly kind: 'trust'; readonly machines: readonly WantedMachine[] }
  | { readonly kind: 'stage'; readonly machine: WantedMachine; readonly release: Release }
  /** Starts nodes that are down, all at once and without waiting for the cluster. */
  | { readonly kind: 'start'; readonly changes: readonly NodeChange[] }
  /** Restarts a node that runs but is not ready. If it turns ready meanwhile, the step is a `restart`. */
  | { readonly kind: 'restart-unready'; readonly change: NodeChange }
  /** Waits until the cluster can spare the node, restarts it, probes it, and waits until it is in sync. */
  | { readonly kind: 'restart'; readonly change: NodeChange }
  /** Writes files whose change needs no restart. */
  | { readonly kind: 'write'; readonly change: NodeChange }
  | { readonly kind: 'await'; readonly state: 'ready' | 'in-sync'; readonly machines: readonly WantedMachine[] }
  | { readonly kind: 'vote'; readonly machine: WantedMachine; readonly endpoint: string }
  /** Unregisters a drained broker. With `stops`, it first stops the broker's unit for good. */
  | { readonly kind: 'remove'; readonly machine: RemovedMachine; readonly stops: boolean }
  | { readonly kind: 'password'; readonly login: Login; readonly isPresent?: boolean }
  | { readonly kind: 'delete-user'; readonly name: string }
  /** Writes the passwords of the first users. */
  | { readonly kind: 'users'; readonly machines: readonly WantedMachine[] }
  /** Logs in to each node from another host, and writes and reads a record. */
  | { readonly kind: 'verify'; readonly machines: readonly WantedMachine[] }

export type Plan =
  | { readonly refusals: readonly string[] }
  | { readonly refusals?: undefined; readonly steps: readonly Step[]; readonly warnings: readonly string[] }
