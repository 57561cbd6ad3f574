/** Declares `cluster`, `clients`, `features` and `doctor`. */
import type { Command } from 'commander'
import type { ClientsOptions } from '../commands/clients.ts'
import type { ClusterOptions } from '../commands/cluster.ts'
import type { DoctorOptions } from '../commands/doctor.ts'
import type { UpgradeOptions } from '../commands/features.ts'
import type { ClusterCommandOptions } from '../connection/connect.ts'
import { collect, collectList, connected, wholeNumber } from '../options.ts'

export function addCluster(program: Command): void {
  connected(
    program
      .command('cluster')
      .description('show nodes, unhealthy partitions and the quorum')
      .option('--apis', 'show the API versions that each node supports')
      .option('--check', 'exit with 1 if a node is down, or a partition is offline, failed or under-replicated'),
  ).action(async (options: ClusterOptions) => (await import('../commands/cluster.ts')).cluster(options))
}

export function addClients(program: Command): void {
  connected(
    program
      .command('clients')
      .description("show which clients take the brokers' time")
      .option('-n, --max <count>', 'the most rows to show (default: 20, or all with --json)', wholeNumber(1)),
  ).action(async (options: ClientsOptions) => (await import('../commands/clients.ts')).clients(options))
}

export function addFeatures(program: Command): void {
  const features = program.command('features').description('show and raise feature levels, such as transaction.version')
  connected(
    features
      .command('list', { isDefault: true })
      .description('show the current and the highest supported feature levels'),
  ).action(async (options: ClusterCommandOptions) => (await import('../commands/features.ts')).list(options))
  connected(
    features
      .command('upgrade')
      .description('raise a feature level; releases that do not support it can no longer join')
      .argument('<feature>')
      .argument('[level]', 'the new level (default: the highest that all brokers support)', wholeNumber(1, 4)),
  )
    .option('--dry-run', 'validate the change without applying it')
    .action(async (name: string, level: number | undefined, options: UpgradeOptions) =>
      (await import('../commands/features.ts')).upgrade(name, level, options),
    )
}

export function addDoctor(program: Command): void {
  connected(
    program
      .command('doctor')
      .description(
        'check that clients on this machine can use the cluster: addresses, certificate, login, permissions, clock, disks, limits, replication',
      )
      .option('-c, --config <file>', "the broker's server.properties, to also check its directories and process")
      .option('-t, --topic <topic>', 'show what this user may do with a topic; repeatable', collectList)
      .option('-g, --group <group>', 'show what this user may do with a group; repeatable', collect)
      .option('--write', 'write and read back a record, in a topic that is deleted afterwards'),
  ).action(async (options: DoctorOptions) => (await import('../commands/doctor.ts')).doctor(options))
}
