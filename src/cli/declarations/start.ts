/** Declares `start` and `health`. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import type { HealthOptions } from '../commands/health.ts'
import { choice, collect, durationIn } from '../options.ts'
import type { StartOptions } from '../start/settings.ts'

export function addStart(program: Command, version: string): void {
  program
    .hook('preSubcommand', (_program, command) => noteOptionsKeptByNpm(command))
    .command('start')
    .description('run a broker in this terminal, until Ctrl-C')
    .option('--nodes <count>', 'run a local cluster of this many processes, with its data in ./data-cluster', nodeCount)
    .option(
      '--threads <count|auto>',
      'the event loops of a broker; auto follows cores and memory; 1 by default',
      threads,
    )
    .option('-p, --port <port>', 'the port for Kafka clients; 9092 by default, 0 picks a free one', port)
    .option('--http-port <port>', 'port of the console, metrics and health checks; 9640 or a free one by default', port)
    .option('--schema-registry [port]', 'also serve a schema registry; on port 8081 by default', port)
    .option('-c, --config <file>', 'a server.properties file with Kafka settings')
    .option(
      '-o, --override <key=value>',
      'a setting that overrides the file and ROOKERY_ variables; repeatable',
      collect,
    )
    .option(
      '-t, --topic <spec>',
      'a topic to create: name, name:partitions or name:partitions:key=value; repeatable',
      collect,
    )
    .option('--topics-file <file>', 'topics to create: a JSON list of names, or of {name, partitions, configs}')
    .option('--user <name=password>', 'a SCRAM user to create if the cluster never had one; repeatable', collect)
    .option('--users-file <file>', 'SCRAM users to create, one name=password per line; also read from ROOKERY_USERS')
    .addOption(
      new Option(
        '--check',
        'only check the settings, certificates, directories and ports; also works beside the running node',
      ).conflicts('nodes'),
    )
    .addOption(
      choice('--log-level <level>', 'the minimum level to log', ['debug', 'info', 'warn', 'error', 'silent'], 'info'),
    )
    .addOption(
      choice('--log-format <format>', 'the log format (default: readable text on a terminal, otherwise JSON)', [
        'human',
        'json',
      ]),
    )
    .addHelpText(
      'after',
      `
Examples:
  rookery start --port 19092 --topic orders:3
  rookery start --nodes 3
  rookery start --threads auto
  rookery start --config server.properties --http-port 9644`,
    )
    .action(async (options: StartOptions) => {
      const { start } = await ((options.nodes ?? 1) > 1
        ? import('../start/local-cluster/supervisor.ts')
        : import('../commands/start.ts'))
      await start({ ...options, version })
    })
}

/** Without `--`, npm turns the options of `npm start` into variables and passes on only their values. */
function noteOptionsKeptByNpm(command: Command): void {
  if (process.env.npm_lifecycle_event !== 'start' || command.name() !== 'start') return
  const kept = command.options
    .flatMap(({ long, short }) => [long, short])
    .find((flag) => flag !== undefined && `npm_config_${flag.replace(/^-+/, '').replaceAll('-', '_')}` in process.env)
  if (kept !== undefined) process.stderr.write(`rookery: npm kept ${kept} for itself: write npm start -- ${kept} ...\n`)
}

export function addHealth(program: Command): void {
  program
    .command('health')
    .description('check whether a node is ready, on its HTTP port; exit with 1 if not')
    .addOption(new Option('--live', 'check only that the process responds').conflicts('rolling'))
    .option('--rolling', 'also check that the node is in sync and safe to restart')
    .option('--wait <seconds>', 'retry until the check passes, for at most this long', durationIn('seconds', 0))
    .option('--host <host>', "the node's name or address", 'localhost')
    .addOption(
      new Option('--http-port <port>', "the node's HTTP port; by default 9644, then 9640")
        .argParser(port)
        .env('ROOKERY_HTTP_PORT'),
    )
    .option('--timeout <seconds>', 'how long to wait for a response', durationIn('seconds', 1, 6), 5)
    .option('--json', 'print JSON instead of text')
    .addHelpText(
      'after',
      `
Examples:
  rookery health
  rookery health --rolling --wait 600 --host rookery-2`,
    )
    .action(async (options: HealthOptions) => (await import('../commands/health.ts')).health(options))
}

function nodeCount(text: string): number {
  if (/^[1-9]$/.test(text)) return Number(text)
  throw new InvalidArgumentError('The number of nodes must be between 1 and 9.')
}

function threads(text: string): number | 'auto' {
  if (text.toLowerCase() === 'auto') return 'auto'
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= 64) return Number(text)
  throw new InvalidArgumentError('Expected a whole number from 1 to 64, or auto.')
}

function port(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= 65_535) return Number(text)
  throw new InvalidArgumentError('Expected a port from 0 to 65535.')
}
