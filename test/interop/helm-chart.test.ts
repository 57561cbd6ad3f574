/** docker/chart, as Helm renders it and as Rookery reads the result. test/deploy installs it. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { checkout, namespace, podConfigs, readDockerFile, type StatefulSet } from '../deploy/docker-files.ts'
import { describeWithPeer } from '../support/peers.ts'
import { runPeer } from '../support/programs.ts'

describeWithPeer('helm', 'the Helm chart', (helm) => {
  const template = (values: object, ...flags: string[]) => {
    const args = ['template', 'rookery', join(checkout, 'docker/chart'), '--namespace', namespace]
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
    const objects = stdout.replace(/^# Source: .*\n|^\n/gm, '').replace('---\n', '')
    await expect(header + objects).toMatchFileSnapshot(join(checkout, 'docker', name))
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
    [{ tiering: { secret: 'aws' } }, 'need tiering.url'],
    [{ settings: { 'node.id': 1 } }, 'settings has node.id'],
  ])('refuses %j', async (values, message) => {
    expect(await template(values)).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(message) })
  })
})
