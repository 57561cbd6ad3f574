import type { EventEmitter } from 'node:events'
import type { Command } from 'commander'
import { withoutKeyMaterial } from '../../foundation/base/index.ts'

/** A command's help shows the lines that begin with its name. A command with subcommands shows the first line of each. */
const examples = [
  'start --topic orders:3',
  'init kafka-1 kafka-2 kafka-3',
  'init --add kafka-4',
  'init --replace kafka-3 kafka-5',
  'init --remove kafka-4',
  'init --renew',
  'deploy',
  'deploy --archive rookery-linux-x64.tgz --ssh-user ops --yes',
  'install kafka-1 --settings cluster.properties',
  'topics create orders --partitions 3 --config retention.ms=86400000',
  'topics list -b localhost:19092',
  "topics describe 'orders-*'",
  'topics alter orders --partitions 6',
  'topics alter orders --replication-factor 3 --execute',
  'topics delete orders --yes',
  'topics delete-records orders --before 7d',
  'topics delete-records orders --before latest --partition 0,1 --execute',
  'produce orders --file orders.txt --key-separator :',
  'produce orders --file orders.jsonl --json',
  'produce orders --file orders.jsonl --value-format schema',
  'produce emails --file reminders.txt --delay 1h30m',
  'consume orders --from beginning',
  'consume orders --value-format schema',
  'consume orders --last 10 --details',
  'consume orders --group billing --from beginning',
  'schemas list',
  'schemas list orders-value --url https://registry:8081 --command-config client.properties',
  'schemas get orders-value 2',
  'schemas get --id 7',
  'schemas add orders-value order.avsc',
  'schemas add orders-value order.proto --reference money.proto=money:1',
  'schemas check orders-value order.avsc',
  'schemas delete orders-value 1',
  'groups describe billing',
  'groups list',
  'groups reset-offsets billing --to 2h --execute',
  'groups reset-offsets billing --shift-by -100 --topic orders --execute',
  'groups copy-offsets billing billing-v2 --execute',
  'groups import-zookeeper billing --zookeeper zk1:2181/kafka --execute',
  'groups delete billing',
  'queues list',
  'queues describe mailers',
  'queues find mailers welcome-17',
  'queues pause mailers',
  'queues resume mailers',
  'queues failed mailers',
  'queues retry mailers --execute',
  'queues retry mailers emails-0@17 --execute',
  'queues discard mailers emails-0@17 --execute',
  'queues clear mailers waiting --execute',
  'transactions list',
  'transactions list --hanging',
  'transactions describe billing-1',
  'transactions abort billing-1',
  'transactions abort --hanging --topic orders',
  'offsets orders --at 2026-01-31T12:00:00Z',
  'configs alter topic orders --set cleanup.policy=compact',
  'configs describe broker 1 --all',
  'users add shop --client-settings shop',
  'users add app',
  'users list --command-config admin.properties',
  'users delete app',
  'acls add --user app --topic orders --allow write',
  "acls add --user app --topic 'orders-*' --group billing --allow read",
  'acls list --topic orders',
  'acls delete --user app --topic orders',
  'quotas set --user app --produce 10MiB --fetch 20MiB',
  'quotas set --user app --request-percentage 10',
  'quotas list',
  'quotas delete --user app',
  'cluster --apis',
  'clients --max 5',
  'brokers list',
  'brokers drain 4,5',
  'brokers drain 4 --execute --throttle 100MiB',
  'brokers remove 4 --execute',
  'brokers log-level debug --broker 1 --logger network',
  'brokers log-level --reset',
  'rebalance',
  'rebalance --execute --throttle 100MiB',
  'reassign plan orders --replication-factor 3 > plan.json',
  'reassign start plan.json --throttle 10MiB',
  'reassign list',
  'reassign cancel plan.json',
  'leaders elect orders',
  'leaders demote 2 --execute',
  'quorum status',
  'quorum add-voter 4',
  'quorum remove-voter 1',
  'quorum rescue --config server.properties',
  'quorum form-anew --config server.properties',
  'features list',
  'features upgrade transaction.version',
  'doctor --write',
  'bench -b kafka-1:9092 --html bench.html',
  'bench --rate 20000 --size 200 --keys 1000 --duration 2m',
  'bench --compression zstd --compare before.json',
  'log verify data',
  'log repair data',
  'mirror check --from old:9092',
  'mirror run --from old:9092 --from-config old.properties',
  'mirror status --from old:9092',
  'mirror promote --from old:9092',
  'mirror finish --from old:9092',
  'mirror copy --from prod:9092 --since 1h orders payments',
  'mirror back --to old:9092',
  'backup create --to s3://backups/kafka --follow',
  'backup verify --from s3://backups/kafka',
  'restore --from s3://backups/kafka --until 2026-01-31T12:00:00Z orders',
  'strays list',
  'strays refill --execute',
  'strays refill orders --dir /mnt/old-disk --into orders-old --execute',
  'strays discard --execute',
  'log dump data/orders-0 --records',
  'profiles set prod -b kafka-1:9092,kafka-2:9092 --ca ca.pem --user admin',
  'profiles set staging --from staging.properties',
  'profiles use prod',
  'profiles list',
  'profiles describe prod',
  'profiles delete staging',
  'completion fish > ~/.config/fish/completions/rookery.fish',
]

/** Options of Kafka's tools or of a neighbouring command, with their replacements. The first one that a command has is named. */
const replacements: Readonly<Record<string, readonly string[]>> = {
  '--from-beginning': ['--from beginning'],
  '--offset': ['--from OFFSET'],
  '--max-messages': ['--max'],
  '--isolation-level': ['--isolation'],
  '--broker-list': ['--bootstrap-server'],
  '--brokers': ['--bootstrap-server'],
  '--zookeeper': ['--bootstrap-server'],
  '--port': ['--bootstrap-server localhost:PORT'],
  '--producer.config': ['--command-config'],
  '--consumer.config': ['--command-config'],
  '--allow-principal': ['--user NAME --allow OPERATIONS'],
  '--deny-principal': ['--user NAME --deny OPERATIONS'],
  '--operation': ['--allow OPERATIONS'],
  '--resource-pattern-type': ['--pattern'],
  '--config': ['--set key=value', '--command-config'],
  '-c': ['--set key=value'],
  '--set': ['--config key=value'],
  '--add-config': ['--set key=value', '--config key=value'],
  '--delete-config': ['--delete key'],
  '--delete': ['--delete-config key'],
}

/** Adds examples to the help, and hints to the usage errors, of `command` and all commands below it. */
export function addHelp(command: Command): void {
  const lines =
    command.commands.length === 0
      ? examplesOf(command)
      : command.commands.flatMap((each) => examplesOf(each).slice(0, 1))
  // A command may bring its own examples.
  if (lines.length > 0 && (command as unknown as EventEmitter).listenerCount('afterHelp') === 0) {
    command.addHelpText('after', `\nExamples:\n${lines.map((line) => `  rookery ${line}`).join('\n')}`)
  }
  command.configureOutput({
    outputError(original, write) {
      const text = withoutSecrets(command, original)
      const hint = hintFor(command, text)
      // The hint replaces Commander's guess on the second line.
      if (hint !== undefined) write(`${text.split('\n')[0]}\n(${hint})\n`)
      else
        write(text.replace(/command-argument value ('.*') is invalid for argument '(.*?)'/, '$1 is not a valid <$2>'))
    },
  })
  for (const each of command.commands) addHelp(each)
}

/** Commander quotes what it cannot place, which may be the value of a secret setting or a user's password. */
function withoutSecrets(command: Command, error: string): string {
  const given = `${pathOf(command)} ${JSON.stringify(command.opts())}`
  const mayHaveSecret = /password|secret|jaas|keystore\.key|user/i.test(given)
  const text = mayHaveSecret ? error.replace(/(too many arguments.* but got \d+): .*/s, '$1.\n') : error
  return withoutKeyMaterial(text.replace(/(unknown option '[^=']*=).*'(?=\n)/s, "$1...'"))
}

function examplesOf(command: Command): string[] {
  return examples.filter((line) => `rookery ${line} `.startsWith(`${pathOf(command)} `))
}

function hintFor(command: Command, error: string): string | undefined {
  const has = (usage: string) => command.options.some(({ long }) => long === usage.split(' ')[0])
  if (error.includes('too many arguments') && has('--file')) return `Use --file ${command.args.at(-1)} to read a file`
  const flag = /unknown option '(-[\w-]+)/.exec(error)?.[1]
  if (flag === undefined) return undefined
  const replacement = replacements[flag]?.find(has)
  if (replacement !== undefined) return `Use ${replacement}`
  const word = flag === '-t' ? 'topic' : flag.slice(2)
  if ([word, `${word}s`].includes(command.registeredArguments[0]?.name() ?? '-')) {
    return `Leave out ${flag}: ${pathOf(command)} ${word.toUpperCase()}`
  }
  const neighbours = command.parent?.parent ? command.parent.commands : command.commands
  const meant = neighbours.find((each) => each.name() === word)
  return meant === undefined ? undefined : `Use \`${pathOf(meant)}\``
}

function pathOf(command: Command): string {
  return command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`
}
