/**
 * A case for every command that talks to a cluster, and for each of Kafka's tools. They run in this order, and build on each other.
 * `unit/cli/three-node-cases.test.ts` checks that no command is missing.
 *
 * In a line, ENTRY is the id of the broker that the command is sent to, and OTHER that of the broker that is neither that one
 * nor the controller. OLD stands for the options that name a second cluster, and DIR for a temporary directory.
 */
import type { Stage } from './stage.ts'

interface Options {
  readonly input?: string
  readonly before?: (stage: Stage) => Promise<unknown>
  /** The file in DIR that gets the standard output. */
  readonly saves?: string
  /** Repeats the command until it passes, because it reads what another broker has only just changed. */
  readonly isPolled?: boolean
}

export type Case = readonly [line: string, output: RegExp, options?: Options]

const polled = { isPolled: true }
const jobsFail: Options = { before: (stage) => stage.failJobs() }

export const cases: readonly Case[] = [
  ['cluster', /0 offline, 0 under-replicated/],
  ['cluster --check --apis', /NODE 1 +NODE 2 +NODE 3/],
  ['doctor --write', /3 brokers/],
  ['brokers list', /(?:\n +\d +\S+ +- +up .*){3}/],
  ['brokers log-level error --logger network', /network +ERROR +ERROR +ERROR/],
  ['brokers log-level warn --broker OTHER', /root +WARN/],
  ['brokers log-level --reset', /network( +(DEBUG|WARN)){3}/],
  ['clients', /LOOP/],
  ['features list', /metadata\.version/],
  ['features upgrade share.version --dry-run', /share\.version/],
  ['quorum status', /3 of 3 voters/, polled],
  ['profiles set prod --from DIR/new.properties', /prod/],
  ['completion --complete', /^orders/, { input: 'topics\ndescribe\nord\n' }],

  ['topics create wide --partitions 3', /wide/],
  ['topics list', /orders +1 +2 .*\nwide +3 +2 /, polled],
  ['topics alter wide --partitions 4 --config retention.ms=999999999', /wide/],
  ['topics alter wide --replication-factor 3 --execute', /4 partitions/],
  ['topics describe wide', /retention\.ms/],
  ['produce orders', /3 records/, { input: 'tea\nlatte\nmocha\n' }],
  ['produce wide --key-separator :', /4 records/, { input: 'a:1\nb:2\nc:3\nd:4\n' }],
  ['consume orders --from beginning --exit', /^tea\nlatte\nmocha\n/],
  ['consume orders --group billing --from beginning --max 2', /^tea\nlatte\n/],
  ['offsets orders', /0 +0 +3/],
  ['topics delete-records orders --before 1 --execute', /orders +0 +0 +1 +3/],

  ['configs alter topic orders --set max.message.bytes=2000000', /orders/],
  ['configs describe topic orders', /max\.message\.bytes +2000000/, polled],
  ['configs alter broker OTHER --set log.cleaner.backoff.ms=20000', /broker/i],
  ['configs describe broker OTHER', /log\.cleaner\.backoff\.ms +20000/, polled],
  ['configs alter group billing --set consumer.session.timeout.ms=50000', /billing/],
  ['configs describe group billing', /50000/, polled],

  ['groups list', /billing/],
  ['groups describe billing', /orders +0 +2 +3 +1/],
  ['groups reset-offsets billing --to end --execute', /orders +0 .* 3/],
  ['groups copy-offsets billing audit --execute', /orders +0 .* 3/],
  ['groups delete audit --yes', /audit/],
  ['groups import-zookeeper legacy --zookeeper ZOOKEEPER --execute', /orders +0 .* 2/],

  ['users add anna --password anna-secret', /anna/],
  ['users list', /anna +SCRAM/, polled],
  ['acls add --user anna --topic orders --allow read', /1 ACL added/],
  ['acls add --user Anna --topic wide --deny read', /No user Anna is known.*Did you mean anna\?/],
  ['acls list --user anna', /anna +allow +read +topic orders/, polled],
  ['acls delete --user anna --user Anna --yes', /2 ACLs deleted/],
  ['quotas set --user anna --produce 1MiB', /anna/],
  ['quotas list', /anna .*1(\.0)? MiB/, polled],
  ['quotas delete --user anna --produce', /anna/],
  ['users delete anna --yes', /anna/],

  ['transactions list', /payments +Ongoing/, { before: (stage) => stage.openTransaction() }],
  ['transactions describe payments', /wide/],
  ['transactions list --hanging', /No hanging/],
  ['transactions abort payments --yes', /payments/],

  ['queues list', /mailers +emails/, jobsFail],
  ['queues describe mailers', /dlq\.mailers/],
  ['queues failed mailers', /emails-0@0[\s\S]*emails-0@1/],
  ['queues find mailers first', /failed/],
  ['queues pause mailers', /[Pp]aused/],
  ['queues retry mailers emails-0@0 --execute --yes', /1 job/],
  ['queues discard mailers emails-0@1 --execute', /1 job/],
  ['queues clear mailers waiting --execute', /1 .*job/],
  ['queues resume mailers', /[Rr]esumed/],
  ['consume emails --share --group readers --max 1', /^"bad"\n/],

  [
    'reassign plan orders --to ENTRY,OTHER',
    /"topic":"orders"/,
    { saves: 'plan.json', before: (stage) => stage.placeAwayFromEntry() },
  ],
  ['reassign start DIR/plan.json --throttle 10MiB', /1 partition reassigned/],
  [
    'reassign list',
    /orders-0 .*Node \d is down, so orders-0 cannot finish/s,
    { before: (stage) => stage.beginBlockedMove() },
  ],
  ['reassign cancel --all --yes', /orders-0: reassignment cancelled/],
  ['leaders elect', /leader/, { before: (stage) => stage.startAll() }],
  ['leaders demote OTHER --execute', /leader moved/],
  ['rebalance --execute', /partition/],

  ['strays list', /No set-aside logs on brokers 1, 2 and 3/],
  ['strays refill', /looked for on brokers 1, 2 and 3/],
  ['strays discard', /No set-aside logs on brokers 1, 2 and 3/],
  ['backup create --to DIR/backups orders', /orders|1 topic/],
  ['topics delete orders --yes', /orders/],
  ['restore --from DIR/backups orders', /orders|1 topic/],
  ['consume orders --from beginning --exit', /^latte\nmocha\n/],
  ['bench --rate 50 --duration 1s --partitions 3', /0 were lost and 0 duplicated/],

  ['mirror check --from OLD copied', /copied|1 topic/],
  ['mirror copy --from OLD copied', /copied|1 topic/],
  ['mirror run --from OLD moved', /moved|1 topic/],
  ['mirror status --from OLD moved', /moved/],
  ['mirror promote --from OLD moved --yes', /moved|1 topic/],
  ['produce moved', /1 record/, { input: 'two\n' }],
  ['mirror back --to OLD moved', /former cluster has the 1 record/],
  ['mirror promote --from OLD finished --yes', /finished|1 topic/],
  ['mirror finish --from OLD finished --yes', /finished|1 topic/],
  ['consume finished --from beginning --exit', /^one\n/],

  ['kafka-topics --create --topic tools --partitions 3', /Created topic tools/],
  ['kafka-topics --alter --topic tools --partitions 4', /^$/],
  ['kafka-topics --describe --topic tools', /PartitionCount: 4/, polled],
  ['kafka-topics --list', /^tools$/m],
  ['kafka-console-producer --topic tools', /^$/, { input: 'one\n' }],
  ['kafka-console-consumer --topic tools --from-beginning --group tooling --max-messages 1', /^one\n/],
  ['kafka-consumer-groups --list', /^tooling$/m],
  ['kafka-consumer-groups --describe --group tooling', /tooling +tools +\d +1 +1 +0/],
  ['kafka-consumer-groups --reset-offsets --group tooling --topic tools --to-earliest --execute', /NEW-OFFSET/],
  ['kafka-consumer-groups --delete-offsets --group tooling --topic tools', /Successful/],
  ['kafka-consumer-groups --delete --group billing', /successful/],
  ['kafka-producer-perf-test --topic tools --num-records 100 --record-size 10 --throughput -1', /100 records sent/],
  ['kafka-consumer-perf-test --topic tools --num-records 100', /, 10[01], /],
  ['kafka-configs --alter --topic tools --add-config retention.ms=999999999', /Completed/],
  ['kafka-configs --describe --topic tools', /retention\.ms=999999999/, polled],
  ['kafka-configs --alter --broker OTHER --add-config log.cleaner.backoff.ms=30000', /Completed/],
  ['kafka-configs --describe --entity-type brokers', /log\.cleaner\.backoff\.ms=30000/, polled],
  ['kafka-configs --alter --broker-logger OTHER --add-config network=ERROR', /Completed/],
  ['kafka-configs --describe --broker-logger OTHER', /network=ERROR/],
  ['kafka-configs --alter --user bob --add-config SCRAM-SHA-512=[password=bob-secret]', /Completed/],
  ['kafka-configs --describe --user bob', /SCRAM-SHA-512/, polled],
  ['kafka-acls --add --allow-principal User:bob --operation Read --topic tools', /User:bob/],
  ['kafka-acls --list --topic tools', /User:bob/, polled],
  ['kafka-acls --remove --allow-principal User:bob --operation Read --topic tools --force', /^(?!.*Error)/s],
  ['kafka-acls --list --topic tools', /^(?!.*User:bob)/s, polled],
  ['kafka-broker-api-versions', /(?:\(id: \d[\s\S]*){3}/],
  ['kafka-topics --delete --topic tools', /^$/],

  ['quorum remove-voter OTHER', /[Rr]emoved|no longer/],
  ['quorum add-voter OTHER', /[Aa]dded|voter/],
  ['topics delete wide --yes', /wide/],
  ['brokers drain OTHER --execute', /partition/],
  ['brokers remove OTHER --execute', /[Rr]emoved|[Uu]nregistered/, { before: (stage) => stage.stopOther() }],

  // Last, because the registry's topic has three replicas, so that no broker could be drained afterwards.
  ['schemas add orders-value DIR/order.avsc', /version 1/, { before: (stage) => stage.startAll() }],
  ['schemas check orders-value DIR/order.avsc', /orders-value/],
  ['schemas list', /orders-value/],
  ['schemas get orders-value', /"Order"/],
  ['schemas delete orders-value --yes', /orders-value/],
]

const offline = 'works on files, without a cluster'
const onMachines = 'needs machines: system/deploy.test.ts runs it, and its cluster has three secured nodes'

/** The commands without a case, and why. */
export const withoutCase: Readonly<Record<string, string>> = {
  start: 'starts a node',
  health: "asks one node's HTTP port, which passes nothing on",
  deploy: onMachines,
  install: onMachines,
  init: offline,
  'backup verify': offline,
  'log dump': offline,
  'log repair': offline,
  'log verify': offline,
  'profiles delete': offline,
  'profiles describe': offline,
  'profiles list': offline,
  'profiles use': offline,
  'quorum form-anew': 'works on the files of a stopped node',
  'quorum rescue': 'works on the files of a stopped node',
}
