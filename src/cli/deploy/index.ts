/**
 * deploy: makes machines run what the folder of `rookery init` says. It has no agent, and no state besides the folder and
 * the hosts.
 *
 *   model.ts         `Wanted`, `HostState`, `ClusterView` and `Step`: read it first
 *   wanted.ts        reads the folder; node-settings.ts merges and compares settings; archive.ts has the releases
 *   probe.ts         asks the hosts and the cluster for their states
 *   plan.ts          `planDeploy`, a pure function from those states to refusals or steps; refusals.ts has the refusals
 *   runner.ts        executes the steps, and decides nothing
 *   remote.ts        `Remote`, the only way to a host: the system's ssh, or a local shell for `rookery install`
 *   host-script.ts   the shell functions that run on a host; hosts.ts calls them, and holds the locks
 *
 * The functions are sent with each call. So a bare host can be probed, and any release can be installed, also 0.9, which
 * has no `start --check` and doesn't tell systemd that it has started. Commands for the cluster run on a host too, because
 * the operator may reach the hosts only through a jump host.
 *
 * Invariants:
 * - Nothing on any host changes until all hosts are checked. The check unpacks the archive into a temporary directory,
 *   which goes with the lock.
 * - A node that serves is stopped only while the cluster can spare it, and while this run holds the lock of a majority of
 *   the voters' hosts. So two runs never stop two nodes. A lock ends with its connection, and a later run waits for a step
 *   that is still under way. `rookery install` locks only its own host, so its caller must take one host at a time.
 * - Every step can be repeated. Files are replaced by a rename. From before the first rename until the node has started, a
 *   host keeps its earlier unit and settings in `previous/`, which tells a later run that the change is unfinished.
 * - A node that doesn't start or get in sync gets those files back. The unit names the version. The host does that by
 *   itself, so it happens after an interruption too.
 * - No data is deleted, and no feature level is raised.
 * - ssh checks host keys as the operator has configured it. Secrets travel only on its standard input.
 * - A deploy succeeds only after a write and a read through the cluster.
 */
export { ownArchives, readArchive } from './archive.ts'
export { Hosts } from './hosts.ts'
export type { Plan } from './model.ts'
export { planDeploy, planInstall, releaseFor, stepLines } from './plan.ts'
export { probe } from './probe.ts'
export { localRemote, sshRemote } from './remote.ts'
export { runSteps } from './runner.ts'
export { readMachineFolder, readWanted } from './wanted.ts'
