import { createRequire } from 'node:module'
import { Command, CommanderError } from 'commander'
import { addBackup, addRestore } from './declarations/backup.ts'
import { addBench } from './declarations/bench.ts'
import { addBrokers, addRebalance } from './declarations/brokers.ts'
import { addClients, addCluster, addDoctor, addFeatures } from './declarations/cluster.ts'
import { addCompletion } from './declarations/completion.ts'
import { addConfigs } from './declarations/configs.ts'
import { addDeploy } from './declarations/deploy.ts'
import { addGroups } from './declarations/groups.ts'
import { addInit } from './declarations/init.ts'
import { addLog } from './declarations/log.ts'
import { addMirror } from './declarations/mirror.ts'
import { addProfiles } from './declarations/profiles.ts'
import { addQueues } from './declarations/queues.ts'
import { addQuorum } from './declarations/quorum.ts'
import { addConsume, addProduce } from './declarations/records.ts'
import { addLeaders, addReassign } from './declarations/replicas.ts'
import { addSchemas } from './declarations/schemas.ts'
import { addSecurityCommands } from './declarations/security.ts'
import { addHealth, addStart } from './declarations/start.ts'
import { addStrays } from './declarations/strays.ts'
import { addOffsets, addTopics } from './declarations/topics.ts'
import { addTransactions } from './declarations/transactions.ts'
import { endSignals, exitCodes } from './exit.ts'
import { addHelp } from './terminal/help.ts'
import { endWithReader, note } from './terminal/output.ts'

/**
 * cli: the `rookery` program. This file lists the commands. Their options are declared in `declarations/`, which is
 * always loaded and imports little. Each command is implemented in `commands/`, and loaded when it is called.
 *
 *     main.ts        entry: what must be set before anything is loaded
 *     options.ts     options and value parsers that several commands share; settings.ts parses key=value texts
 *     exit.ts        exit codes
 *     declarations/  arguments, options and help texts, one file for each family of commands
 *     commands/      the implementations
 *     connection/    where and how a command connects: --command-config, profiles, TLS and logins
 *     terminal/      input and output: tables, JSON lines, prompts, help, and a sentence for each error
 *     process/       libuv's pool, the garbage collector and nohup
 *     local-files/   settings files, files with passwords, and the owner of a node's directories
 *     records/       records as text and JSON, both ways
 *     acls/          ACLs on a command line
 *     cluster-changes/  previews and questions before a move of replicas, an election or a change of voters
 *     copying/       what mirror, backup and restore share
 *     start/         parts of `rookery start`: its settings, its log output, the local cluster of --nodes
 *     init/          the files of `rookery init`
 *     deploy/        `rookery deploy`: from that directory to the machines
 *     kafka-tools/   kafka-topics and eight more of Kafka's tools, with Kafka's flags and output
 *     log-files/     a data directory read without a broker: batches, and whether all is as it should be
 *     schemas/       the client of a schema registry, and schema files
 *     doctor/        what the doctor looks at
 *     bench/         the load processes of `rookery bench`, its table and its page
 *     completion/    scripts for shells, and the candidates that they ask the program for
 *
 * Results go to the standard output, remarks to the standard error. Exit codes: 0, 1 something failed, 2 settings or
 * arguments can't be used.
 */
export async function run(args: readonly string[]): Promise<void> {
  if (!endSignals.includes('SIGHUP')) process.on('SIGHUP', () => undefined)
  if (args[0]?.startsWith('kafka-')) {
    const { runKafkaTool } = await import('./kafka-tools/run.ts')
    process.exitCode = await runKafkaTool(args[0], args.slice(1))
    return
  }
  // `start --nodes` starts its processes this way. It is no command for users.
  if (args[0] === 'local-cluster-node' && process.send !== undefined) {
    return await (await import('./start/local-cluster/node.ts')).runClusterNode()
  }
  // The same for `bench`.
  if (args[0] === 'bench-load' && process.send !== undefined) {
    return (await import('./bench/load-process.ts')).serveLoad()
  }
  // Some environments unset an inherited variable by emptying it.
  if (process.env.KAFKA_BOOTSTRAP_SERVERS === '') delete process.env.KAFKA_BOOTSTRAP_SERVERS
  try {
    await createProgram(args[0]).parseAsync([...args], { from: 'user' })
  } catch (error) {
    // Commander has already printed its message. Help and version are not errors.
    if (error instanceof CommanderError) {
      endWithReader() // as in `rookery --help | head`
      if (error.code === 'commander.unknownOption' && args[0]?.startsWith('-') === true) {
        process.stderr.write('(options come after the command, as in `rookery topics list -b localhost:9092`)\n')
      }
      process.exitCode = error.exitCode === 0 ? exitCodes.ok : exitCodes.usage
      return
    }
    // Loaded late, because it imports the errors of every part.
    const { reportOf } = await import('./terminal/error-report.ts')
    const { exitCode, text } = reportOf(error)
    note(`rookery: ${text}`)
    process.exitCode = exitCode
  }
}

/** Parses and runs one command line; throws `CommanderError` instead of leaving the process. `first` is its first word. */
export function createProgram(first?: string): Command {
  const program = new Command('rookery')
    .description('A Kafka-compatible event streaming broker, and commands for any Kafka cluster')
    .version(version(), '-V, --version')
    .exitOverride()
    .showHelpAfterError('(use --help for usage)')
  addStart(program, version())
  // Declaring them takes a twentieth of a node's start.
  if (first !== 'start') addOtherCommands(program)
  addHelp(program)
  return program
}

function addOtherCommands(program: Command): void {
  addInit(program)
  addDeploy(program)
  addHealth(program)
  addTopics(program)
  addProduce(program)
  addConsume(program)
  addSchemas(program)
  addGroups(program)
  addQueues(program)
  addTransactions(program)
  addOffsets(program)
  addConfigs(program)
  addSecurityCommands(program)
  addCluster(program)
  addClients(program)
  addBrokers(program)
  addRebalance(program)
  addReassign(program)
  addLeaders(program)
  addQuorum(program)
  addFeatures(program)
  addMirror(program)
  addBackup(program)
  addRestore(program)
  addStrays(program)
  addDoctor(program)
  addBench(program)
  addLog(program)
  addProfiles(program)
  addCompletion(program)
}

function version(): string {
  // From source and from the built package alike, package.json lies two directories up.
  return (createRequire(import.meta.url)('../../package.json') as { version: string }).version
}
