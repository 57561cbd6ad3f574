/**
 * deploy: makes machines run what the directory of `rookery init` says. It has no daemon, and no state besides the directory and
 * the hosts.
 *
 *   model.ts         `Wanted`, `HostState`, `ClusterView` and `Step`: read it first
 *   wanted.ts        reads the directory; node-settings.ts merges and compares settings; archive.ts has the releases
 *   probe.ts         asks the hosts and the cluster for their states
 *   plan.ts          `planDeploy`, a pure function from those states to refusals or steps; refusals.ts has the refusals
 *                    harm.ts finds deletions and lock-outs; node-logins.ts plans a new password for the nodes
 *   directory-history.ts
 *                    the notes by which an older copy of the directory is recognized
 *   runner.ts        executes the steps, and decides nothing
 *   remote.ts        `Remote`, the only way to a host: the system's ssh, or a local shell for `rookery install`
 *   hosts.ts         holds the locks, and calls the two programs that run on a host:
 *   host.sh          the shell functions that read and write a host's files, and call systemd
 *   agent/           changes one node and asks the cluster, on the archive's Node; decisions.ts says when a node may stop,
 *                    and when it goes back
 *
 * Each run sends both. So a bare host can be probed, and the previous release can be installed again. Commands for the cluster run on a host too, because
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
 * - All files are written before a node stops, also those of the way back. The stop and the start are one job of systemd.
 * - A node gets its earlier files back if it doesn't start, doesn't get in sync, or fails a probe that it passed before.
 *   The unit names the version. The host does that by itself, so it happens after an interruption too.
 * - A problem that the cluster has already never blocks the restart that may cure it.
 * - No data is deleted, and no feature level is raised.
 * - ssh checks host keys as the operator has configured it. Secrets travel only on its standard input.
 * - A deploy succeeds only after a write and a read through the cluster.
 */
export { ownArchives, readArchive } from './archive.ts'
export { notingDeploy } from './directory-history.ts'
export { Hosts } from './hosts.ts'
export type { Plan } from './model.ts'
export { planDeploy, planInstall, releaseFor } from './plan.ts'
export { probe } from './probe.ts'
export { localRemote, sshRemote } from './remote.ts'
export { runSteps } from './runner.ts'
export { stepLines } from './step-lines.ts'
export { readMachineDirectory, readWanted } from './wanted.ts'
