/** docker/chart, as Helm renders it and as Rookery reads the result. test/platforms installs it. */
import { cp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { parse, parseAllDocuments, stringify } from 'yaml'
import { javaProperties } from '../../src/cli/connection/client-files.ts'
import { connect } from '../../src/client.ts'
import {
  checkout,
  namespace,
  podConfigs,
  readDockerFile,
  type StatefulSet,
  variablesOf,
} from '../platforms/docker-files.ts'
import { openGuideShell } from '../support/manual/guide-shell.ts'
import { readmeExample } from '../support/manual/readme.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { type RunningProgram, rookeryMain, runPeer, runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

const chart = join(checkout, 'docker/chart')

/** The chart `shop`, which depends on this one and has its values in its own values.yaml. */
async function parentChart(values: object) {
  const folder = await temporaryFolder()
  await cp(chart, join(folder.path, 'charts/rookery'), { recursive: true })
  const dependencies = [{ name: 'rookery', version: '*', condition: 'rookery.enabled' }]
  const files = {
    'Chart.yaml': { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies },
    'values.yaml': { global: { region: 'north' }, rookery: { enabled: true, ...values } },
  }
  for (const [name, content] of Object.entries(files)) await writeFile(join(folder.path, name), stringify(content))
  return folder
}

describeWithPeer('helm', 'the Helm chart', (helm) => {
  const template = (values: object, ...flags: string[]) => {
    const args = ['template', 'rookery', chart, '--namespace', namespace]
    return runPeer(helm, [...args, '--kube-version=1.35.0', '--values=-', ...flags], { input: JSON.stringify(values) })
  }
  async function render(values: object) {
    const { exitCode, stdout, output } = await template(values)
    expect(exitCode, output).toBe(0)
    const objects = parseAllDocuments(stdout).map((document) => document.toJS())
    const ofKind = (wanted: string) => objects.filter((object) => object?.kind === wanted)
    return { ofKind, sets: ofKind('StatefulSet') as StatefulSet[] }
  }

  test.each([
    ['statefulset.yaml', 'Three nodes', false],
    ['statefulset-roles.yaml', 'Three controllers and three brokers', true],
  ])('generates %s', async (name, title, separate) => {
    const { stdout } = await template({ controllers: { separate } }, '--no-hooks')
    const header =
      `# ${title} in Kubernetes: kubectl apply -f docker/${name}. Clients use rookery-bootstrap:9092.\n` +
      '# Generated from docker/chart by: npm test -- test/interop/helm-chart.test.ts --update\n'
    const objects = stdout
      .replace(/^# Source: .*\n|^ +(helm.sh\/chart|\S+\/managed-by): .*\n|^\n/gm, '')
      .replace('---\n', '')
    await expect(header + objects).toMatchFileSnapshot(join(checkout, 'docker', name))
  })

  test("fits the memory budget to each pod's request, but only if it is asked to", async () => {
    const memoryOf = async (values: object) => {
      const { sets } = await render({ controllers: { count: 1, separate: true }, brokers: { count: 1 }, ...values })
      return (await Promise.all(sets.map(podConfigs))).flat().map(({ values }) => values.nodeMemoryBytes)
    }
    expect(await memoryOf({})).toEqual([null, null])
    expect(await memoryOf({ fitMemoryToRequest: true })).toEqual([2 ** 29, 2 ** 30])
    const { output } = await template({ fitMemoryToRequest: true, brokers: { resources: { requests: null } } })
    expect(output).toContain('fitMemoryToRequest needs brokers.resources.requests.memory')
  })

  test('adds a fourth node as a broker without a vote, and restarts no other', async () => {
    const [three] = (await render({})).sets
    const [four] = (await render({ brokers: { count: 4 } })).sets
    expect(four!.spec.template).toEqual(three!.spec.template)
    const configs = await podConfigs(four!)
    expect(configs.map(({ nodeId, roles }) => `${nodeId} ${roles.controller}`)).toEqual([
      ...['1 true', '2 true', '3 true'],
      '4 false',
    ])
    expect(configs[3]!.quorumVoters).toEqual(configs[0]!.quorumVoters)
  })

  test('has an immutable object that changes with each value that is fixed at the install, and with no other', async () => {
    const guardOf = async (values: object) => (await render(values)).ofKind('ConfigMap').find((each) => each.immutable)
    const installed = await guardOf({})
    expect(Number(installed.metadata.annotations['argocd.argoproj.io/sync-wave'])).toBeLessThan(0)
    expect(await guardOf({ image: 'rookery:next', brokers: { count: 5, storage: '50Gi' } })).toEqual(installed)
    for (const values of [
      { controllers: { separate: true } },
      { controllers: { count: 1 } },
      { nameOverride: 'kafka' },
      { fullnameOverride: 'kafka' },
      { tls: { secret: 'tls' } },
      { logins: { secret: 'logins' } },
    ]) {
      const changed = await guardOf(values)
      expect(changed.metadata).toEqual(installed.metadata)
      expect(changed.data, JSON.stringify(values)).not.toEqual(installed.data)
    }
  })

  test('runs a rescue once, on the named pod and within an hour, and restarts no pod for it', async () => {
    const time = Math.round(Date.now() / 1000)
    const rescue = { pods: ['rookery-1'], options: '--execute', time }
    const { sets, ofKind } = await render({ rescue })
    expect(sets).toEqual((await render({})).sets)
    const { data } = ofKind('ConfigMap').find(({ metadata }) => metadata.name === 'rookery-rescue')
    await using volume = await temporaryFolder()
    const script = sets[0]!.spec.template.spec.containers[0]!.command[2]!.replace(
      '/var/lib/rookery',
      volume.path,
    ).replace('exec rookery', 'echo')
    // The command fails here, which must neither stop the node nor lead to another try.
    const start = async (variables: object) => {
      const env = { ...data, HOSTNAME: 'rookery-1', ...variables }
      return (await runProgram('sh', ['-ec', `rookery() { echo "$@"; false; }\n${script}`], { env })).stdout
    }
    expect(await start({ HOSTNAME: 'rookery-0' })).toBe('start\n')
    for (const other of [time - 7200, time + 7200]) expect(await start({ RESCUE_TIME: `${other}` })).toBe('start\n')
    expect(await start({})).toBe('quorum rescue --execute\nstart\n')
    expect(await start({})).toBe('start\n')
    const onTwo = await template({ rescue: { ...rescue, pods: ['rookery-0', 'rookery-1'] } })
    expect(onTwo.output).toContain('rescue one, and then give the others --rejoin')
  })

  test('runs a single node, with settings of the user', async () => {
    const settings = { 'log.retention.ms': 86_400_000, 'auto.create.topics.enable': false }
    const [config] = await podConfigs(
      (await render({ brokers: { count: 1 }, controllers: { count: 1 }, settings })).sets[0]!,
    )
    expect(config!.quorumVoters).toHaveLength(1)
    expect(config!.values).toMatchObject({
      defaultReplicationFactor: 1,
      minInsyncReplicas: 1,
      logRetentionMs: 86_400_000,
      autoCreateTopicsEnable: false,
    })
  })

  test.each([false, true])('gives settings that a node takes with every option (separate: %s)', async (separate) => {
    const { sets, ofKind } = await render({
      brokers: { count: 4 },
      controllers: { separate },
      zones: true,
      tls: { secret: 'tls' },
      logins: { secret: 'logins' },
      console: { secret: 'console' },
      external: { type: 'NodePort', host: 'kafka-{id}.example.com', port: 30_092 },
      tiering: { url: 's3://bucket/rookery', secret: 'aws' },
    })
    const configs = (await Promise.all(sets.map(podConfigs))).flat()
    for (const { unused, warnings, values, controllerTls, controllerLogin } of configs) {
      expect([unused, warnings]).toEqual([[], []])
      expect(values).toMatchObject({ httpPassword: 'secret-password', remoteLogStorageUrl: 's3://bucket/rookery' })
      expect([controllerTls, controllerLogin]).not.toContain(undefined)
    }
    const { nodeId, listeners, values } = configs.at(-1)!
    expect(values.brokerRack).toBe('zone-a')
    expect(listeners).toMatchObject([
      { securityProtocol: 'SASL_SSL', advertisedPort: 9092 },
      { securityProtocol: 'SASL_SSL', advertisedHost: `kafka-${nodeId}.example.com`, advertisedPort: 30_095 },
    ])
    expect(ofKind('Service').at(-1).spec).toMatchObject({
      selector: { 'statefulset.kubernetes.io/pod-name': `${sets.at(-1)!.metadata.name}-3` },
      ports: [{ nodePort: 30_095, targetPort: listeners[1]!.port }],
    })
  })

  test("gives the console a Service that keeps a browser with one broker, and which the manual's Ingress names", async () => {
    const servicesWith = async (values: object) =>
      (await render(values)).ofKind('Service').filter(({ spec }) => JSON.stringify(spec.ports).includes('9644'))
    expect(await servicesWith({})).toEqual([])
    const { name, port } = parse(readmeExample('console-ingress', '')).spec.rules[0].http.paths[0].backend.service
    expect(await servicesWith({ console: { secret: 'console' }, controllers: { separate: true } })).toMatchObject([
      { metadata: { name }, spec: { sessionAffinity: 'ClientIP', selector: { app: 'rookery-broker' }, ports: [port] } },
    ])
  })

  test("opens the controllers' port only to the nodes, and gives Prometheus a password of its own", async () => {
    expect((await render({})).ofKind('NetworkPolicy')).toEqual([])
    const monitoring = [{ namespaceSelector: { matchLabels: { name: 'monitoring' } } }]
    const secrets = { console: { secret: 'console' }, metrics: { secret: 'metrics' } }
    const { ofKind, sets } = await render({
      networkPolicy: { enabled: true, monitoring },
      podMonitor: { enabled: true },
      ...secrets,
    })
    const podSelector = { matchExpressions: [{ key: 'app', operator: 'In', values: ['rookery'] }] }
    expect(ofKind('NetworkPolicy')[0].spec.ingress).toEqual([
      { from: [{ podSelector }] },
      { ports: [{ port: 9092 }] },
      { ports: [{ port: 9644 }], from: monitoring },
    ])
    expect(ofKind('PodMonitor')[0].spec.podMetricsEndpoints[0].authorization.credentials.name).toBe('metrics')
    expect((await podConfigs(sets[0]!))[0]!.values.httpMetricsPassword).toBe('secret-password')
  })

  test("opens the schema registry's ports to the clients", async () => {
    const clients = [{ podSelector: { matchLabels: { app: 'shop' } } }]
    const settings = { 'schema.registry.listeners': 'http://:8081, https://[::]:8082/' }
    const { ofKind } = await render({ networkPolicy: { enabled: true, clients }, settings })
    expect(ofKind('NetworkPolicy')[0].spec.ingress[1]).toEqual({
      ports: [{ port: 9092 }, { port: 8081 }, { port: 8082 }],
      from: expect.arrayContaining(clients),
    })
  })

  test("changes the nodes' password in three rollouts, without a failed write", {
    tags: ['long'],
    timeout: 600_000,
  }, async () => {
    await using shell = await openGuideShell()
    const ports = await freePorts(9)
    const address = (index: number) => `127.0.0.1:${ports[index]}`
    const pods: RunningProgram[] = []
    onTestFinished(() => void pods.map((pod) => pod.kill('SIGKILL')))
    const start = async (index: number, nodeUsers: string[]) => {
      const { sets } = await render({ logins: { secret: 'logins', nodeUsers } })
      const env = {
        ...variablesOf(sets[0]!.spec.template.spec.containers[0]!),
        ROOKERY_NODE_ID: `${index + 1}`,
        ROOKERY_LISTENERS: `SASL_PLAINTEXT://${address(index)},CONTROLLER://${address(index + 3)}`,
        ROOKERY_CONTROLLER_QUORUM_VOTERS: [1, 2, 3].map((id) => `${id}@${address(id + 2)}`).join(),
        ROOKERY_LOG_DIRS: join(shell.path, `data-${index}`),
        ROOKERY_HTTP_HOST: '127.0.0.1',
        ROOKERY_HTTP_PORT: `${ports[index + 6]}`,
      }
      pods[index] = startProgram(process.execPath, [rookeryMain, 'start'], { env })
      await pods[index].until(({ stdout }) => stdout.includes('"serving"'), 'the pod serves')
    }
    await Promise.all([0, 1, 2].map((index) => start(index, ['node'])))
    const sasl = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: 'secret-admin-password' } as const
    const servers = [0, 1, 2].map(address)
    await writeFile(join(shell.path, 'admin'), javaProperties({ servers, tls: undefined, ...sasl }))
    const admin = (line: string) => shell.run(`rookery ${line} --command-config admin`)
    await admin('topics create orders --partitions 3')
    await admin('users add node2 --password secret-node2-password')
    await using client = await connect({ bootstrapServers: servers, sasl })
    let isDone = false
    const write = async () => {
      for (let count = 0; !isDone; count++) await client.send('orders', { key: `${count}`, value: 'tea' })
    }
    const roll = async () => {
      for (const nodeUsers of [['node', 'node2'], ['node2', 'node'], ['node2']]) {
        for (const index of [2, 1, 0]) {
          await shell.run(`rookery health --rolling --wait 120 --http-port ${ports[index + 6]}`)
          pods[index]!.kill('SIGTERM')
          expect((await pods[index]!.ended()).stdout).not.toMatch(/login failed|access denied/)
          await start(index, nodeUsers)
        }
      }
      await admin('users delete node')
    }
    await Promise.all([write(), roll().finally(() => (isDone = true))])
    for (const pod of pods) pod.kill('SIGKILL')
    await Promise.all(pods.map((pod) => pod.ended()))
  })

  test('listens on every address of IPv4 and IPv6', async () => {
    const [config] = await podConfigs((await render({})).sets[0]!)
    expect([...config!.listeners, ...config!.controllerListeners].map(({ host }) => host)).toEqual(['::', '::'])
  })

  test.each([
    [{}, 'shop'],
    [{ nameOverride: 'rookery' }, 'shop-rookery'],
    [{ fullnameOverride: 'kafka', logins: { secret: 'logins' }, podMonitor: { enabled: true } }, 'kafka'],
  ])('as a dependency with %j has the name %s', async (values, name) => {
    await using shop = await parentChart(values)
    const { exitCode, stdout, output } = await runPeer(helm, ['template', 'shop', shop.path])
    expect(exitCode, output).toBe(0)
    const objects = parseAllDocuments(stdout).map((document) => document.toJS())
    for (const { metadata } of objects) {
      expect(metadata.name).toMatch(new RegExp(`^(${name}(-bootstrap|-client|-test)?|shop-rookery-quorum)$`))
      expect(metadata.labels).toMatchObject({
        'app.kubernetes.io/name': 'rookery',
        'app.kubernetes.io/instance': 'shop',
      })
    }
    const { spec } = objects.find(({ kind }) => kind === 'StatefulSet')
    // Neither may differ from the first release's: Kubernetes refuses the change.
    expect(spec.selector).toEqual({ matchLabels: { app: name } })
    expect(spec.volumeClaimTemplates[0].metadata).toEqual({ name: 'data' })
  })

  test('keeps its labels valid if Flux appends a revision to its version', async () => {
    await using folder = await temporaryFolder()
    await runPeer(helm, ['package', chart, '--version=1.0.0+3f2a', '--destination', folder.path])
    const { stdout } = await runPeer(helm, ['template', join(folder.path, 'rookery-1.0.0+3f2a.tgz')])
    expect(new Set(stdout.match(/(?<=helm.sh\/chart: ).*/g))).toEqual(new Set(['rookery-1.0.0_3f2a']))
  })

  test('lets a parent chart leave the ids to OpenShift', async () => {
    await using shop = await parentChart({ podSecurityContext: { runAsUser: '', runAsGroup: '', fsGroup: '' } })
    const { stdout } = await runPeer(helm, ['template', 'shop', shop.path])
    expect(stdout).toContain('runAsNonRoot: true')
    expect(stdout).not.toMatch(/(runAsUser|runAsGroup|fsGroup):/)
  })

  test("keeps large numbers whole, up to Kafka's largest", async () => {
    const input = 'settings: { log.retention.bytes: 107374182400, log.retention.ms: 9223372036854775807 }'
    const { stdout } = await runPeer(helm, ['template', chart, '--values=-'], { input })
    expect(stdout.match(/(?<=_RETENTION_\w+\s+value: ").*(?=")/g)).toEqual(['107374182400', '9223372036854775807'])
  })

  test('needs none of the values that were added after its first release', async () => {
    const { sets } = await render({ nameOverride: null, fullnameOverride: null, external: { nodePortRange: null } })
    expect(sets[0]!.metadata.name).toBe('rookery')
  })

  test('has the relabelings of pod-monitor.yaml', async () => {
    const [monitor] = (await render({ podMonitor: { enabled: true } })).ofKind('PodMonitor')
    const { spec } = parse(readDockerFile('prometheus/pod-monitor.yaml'))
    expect(monitor.spec.podMetricsEndpoints).toEqual(spec.podMetricsEndpoints)
    expect(monitor.spec.selector.matchExpressions[0].values).toEqual(['rookery'])
  })

  test.each([
    [{ replicas: 3 }, 'replicas'],
    [{ controllers: { count: 2 } }, 'controllers'],
    [{ brokers: { count: 1 } }, 'brokers.count=1 is below controllers.count=3'],
    [{ external: { type: 'LoadBalancer', host: 'kafka.example.com' } }, 'needs {id}'],
    [{ external: { type: 'NodePort', host: 'kafka' } }, 'external.port=9094: with NodePort'],
    [{ external: { type: 'NodePort', host: 'kafka', port: 32_766 } }, 'must lie in external.nodePortRange=30000-32767'],
    [{ fullnameOverride: 'a'.repeat(42), controllers: { separate: true } }, 'must have at most 41 lower-case'],
    [{ fullnameOverride: 'shop.kafka' }, 'must have at most 52 lower-case'],
    [{ tiering: { secret: 'aws' } }, 'need tiering.url'],
    [{ settings: { 'node.id': 1 } }, 'settings has node.id'],
  ])('refuses %j', async (values, message) => {
    expect(await template(values)).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(message) })
  })
})
