/**
 * The Helm chart on a real Kubernetes, by the steps of docs/cluster.md. ROOKERY_TEST_KUBECONFIG names the cluster, so
 * that no test uses a developer's own by accident. Its nodes need the images `rookery` and `rookery:cc9b4124`.
 * `helm` and `kubectl` come from the PATH.
 */

import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { describe, expect, onTestFailed, onTestFinished, test } from 'vitest'
import { until } from '../support/condition.ts'
import { inlineCommand, readmeExample } from '../support/manual/readme.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { releaseCommits } from '../support/processes/released.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { checkout } from './docker-files.ts'

const kubeconfig = process.env.ROOKERY_TEST_KUBECONFIG
const namespace = `rookery-test-${randomUUID().slice(0, 8)}`
const options = { cwd: checkout, env: { KUBECONFIG: kubeconfig } }
const stepMs = 600_000
/** Four pods fit on a machine with two cores. */
const smallPods = '--set brokers.resources.requests.cpu=100m'

function attempt(line: string, input: string | Buffer = '') {
  const [program, ...args] = line.split(' ')
  return runProgram(program!, ['--namespace', namespace, ...args], { ...options, input, timeoutMs: stepMs })
}

async function run(line: string, input?: string | Buffer): Promise<string> {
  const { exitCode, stdout, output } = await attempt(line, input)
  expect(exitCode, output).toBe(0)
  return stdout
}

const inPod = (line: string) => `kubectl exec rookery-0 -- ${line}`
const upgrade = (values: string) =>
  `helm upgrade rookery docker/chart --reset-then-reuse-values --wait --timeout 9m ${values}`
const untilPasses = (line: string) => until(async () => (await attempt(line)).exitCode === 0, line, stepMs, 2000)

/** The brokers that have a replica of `orders`. */
async function holders(): Promise<number[]> {
  const described = await run(inPod('rookery topics describe orders --json'))
  const [{ partitions }] = JSON.parse(described) as [{ partitions: { replicas: number[] }[] }]
  return [...new Set(partitions.flatMap(({ replicas }) => replicas))].sort()
}

/** Starts load/main.ts in a pod, because only there do the brokers' names resolve. */
async function startLoad() {
  const pod = '--image rookery --image-pull-policy Never --restart Never --command -- sleep infinity'
  await run(`kubectl run load --overrides {"spec":{"terminationGracePeriodSeconds":0}} ${pod}`)
  await run('kubectl wait pod/load --for condition=Ready --timeout 5m')
  const files = ['package.json', 'src', 'test/support', 'test/platforms/load']
  await run(
    'kubectl exec -i load -- tar xz -C /tmp',
    execFileSync('tar', ['cz', ...files], { ...options, maxBuffer: 1 << 26 }),
  )
  await run('kubectl exec load -- ln -s /opt/rookery/node_modules /tmp')
  const command = `exec -i load -- node /tmp/test/platforms/load/main.ts rookery-bootstrap.${namespace}.svc:9092`
  const load = startProgram('kubectl', ['--namespace', namespace, ...command.split(' ')], options)
  onTestFinished(() => load.kill('SIGKILL'))
  return load
}

/** Follows the guide. A test cluster's volumes seldom grow, so the first command may be refused. */
async function enlargeVolumes(): Promise<void> {
  const podIds = () => run('kubectl get pods --selector app=rookery --output jsonpath={.items[*].metadata.uid}')
  const before = await podIds()
  const [patch, ...rest] = readmeExample('volumes', '').replaceAll('50Gi', '20Gi').trim().split('\n')
  const script = patch!.replaceAll('kubectl', `kubectl --namespace ${namespace}`)
  const { output } = await runProgram('sh', ['-c', script], { ...options, timeoutMs: stepMs })
  expect(output.match(/data-rookery-\d.*(patched|resize)/g), output).toHaveLength(3)
  for (const line of rest) await run(line)
  const size = '{.spec.volumeClaimTemplates[0].spec.resources.requests.storage}'
  expect(await run(`kubectl get statefulset rookery --output jsonpath=${size}`)).toBe('20Gi')
  expect(await podIds()).toBe(before)
}

async function useNamespace(): Promise<void> {
  await run(`kubectl create namespace ${namespace}`)
  let logs = ''
  onTestFailed(() => void process.stderr.write(logs))
  onTestFinished(async () => {
    logs = (await attempt('kubectl logs --selector app=rookery --prefix --tail 40')).output
    // Without a grace period, no pod waits in its preStop hook for the others.
    await attempt('kubectl delete statefulset rookery --cascade=orphan')
    await attempt('kubectl delete pods --all --grace-period 1')
    await run(`kubectl delete namespace ${namespace}`)
  }, stepMs)
}

describe.runIf(kubeconfig)('the Helm chart in Kubernetes', () => {
  test('is rescued by the runbook after two volumes are lost, and only once', { timeout: 3 * stepMs }, async () => {
    await useNamespace()
    await run(`helm install rookery docker/chart ${smallPods} --wait --timeout 9m`)
    await run(inPod('rookery topics create orders --partitions 1'))
    await untilPasses(inPod('rookery cluster --check'))
    await run('kubectl exec -i rookery-0 -- rookery produce orders', 'tea\nmilk\n')
    await run('kubectl delete pvc data-rookery-1 data-rookery-2 --wait=false')
    await run('kubectl delete pod rookery-1 rookery-2 --grace-period 1')
    const untilShows = (line: string, text: string) =>
      until(async () => (await attempt(line)).output.includes(text), text, stepMs, 5000)
    for (const pod of ['rookery-1', 'rookery-2']) await untilShows(`kubectl logs ${pod}`, 'runs as an observer')

    const script = readmeExample('runbook-rescue-chart', '').replace(/^\w+/gm, `$& --namespace ${namespace}`)
    const { exitCode, output } = await runProgram('sh', ['-ec', script], { ...options, timeoutMs: stepMs })
    expect(exitCode, output).toBe(0)
    await untilShows('kubectl logs rookery-0', 'Node 1 is the only voter now')
    await untilShows(inPod('rookery quorum'), '3 of 3 voters')
    await untilPasses(inPod('rookery cluster --check'))

    await run('kubectl delete pod rookery-0')
    await untilShows('kubectl logs rookery-0', 'No rescue')
    expect(await run('kubectl exec rookery-1 -- rookery consume orders --from beginning --exit')).toBe('tea\nmilk\n')
  })

  test('loses nothing in an upgrade, growing, shrinking and a lost volume', { timeout: 4 * stepMs }, async () => {
    await useNamespace()

    const [install, helmTest] = readmeExample('helm', '').split('\n') as [string, string]
    await using released = await temporaryFolder()
    const archive = execFileSync('git', ['archive', releaseCommits['0.15'], 'docker/chart'], { cwd: checkout })
    execFileSync('tar', ['-x', '-C', released.path], { input: archive })
    const releasedChart = join(released.path, 'docker/chart')
    const installReleased = install
      .replace('docker/chart', releasedChart)
      .replace('REGISTRY/rookery:TAG', 'rookery:cc9b4124')
    await run(`${installReleased} ${smallPods} --set brokers.storage=10Gi --timeout 9m`)
    await run(helmTest)
    await run(inPod('rookery topics create orders --partitions 4'))
    const load = await startLoad()
    const expectService = async (step: string) => {
      await untilPasses(inPod('rookery cluster --check'))
      load.write(`${step}\n`)
      await load.until(() => load.lines().includes(step), `the clients go on after the ${step}`, stepMs)
      process.stdout.write(`${new Date().toISOString()} ${step}\n`)
    }
    await expectService('install')

    await run(upgrade('--set image=rookery:latest'))
    const images = await run(
      'kubectl get pods --selector app=rookery --output jsonpath={.items[*].spec.containers[0].image}',
    )
    expect(images).toBe('rookery:latest rookery:latest rookery:latest')
    await expectService('upgrade')
    expect(await run(inPod('id -u'))).toBe('10001\n')
    expect((await attempt(inPod('touch /opt/rookery/file'))).stderr).toContain('Read-only')

    const refused = await attempt(upgrade('--set brokers.count=5,controllers.count=5'))
    expect(refused.stderr).toContain('fixed at the install')
    expect((await attempt(upgrade('--set nameOverride=kafka'))).stderr).toContain('Set fullnameOverride=rookery')
    // As Argo CD does: render without `lookup`, and apply the first wave.
    const firstWave = async (values: string) => {
      const rendered = await run(`helm template rookery docker/chart --show-only templates/quorum.yaml --set ${values}`)
      return await attempt('kubectl apply --dry-run=server --filename -', rendered)
    }
    expect((await firstWave('brokers.count=4')).exitCode).toBe(0)
    expect((await firstWave('controllers.separate=true')).stderr).toContain('field is immutable')

    await enlargeVolumes()
    await expectService('larger volumes')

    await run(upgrade('--set brokers.count=4'))
    await run(inPod('rookery rebalance --execute'))
    expect(await holders()).toEqual([1, 2, 3, 4])
    await expectService('growth')

    await run(inPod('rookery brokers drain 4 --execute'))
    await run(upgrade('--set brokers.count=3'))
    await run(inPod('rookery brokers remove 4 --execute'))
    await run('kubectl delete pvc data-rookery-3')
    expect(await holders()).toEqual([1, 2, 3])
    await expectService('shrinking')

    await run('kubectl delete pvc data-rookery-2 --wait=false')
    await run('kubectl delete pod rookery-2')
    const rolling = async () => (await attempt('kubectl exec rookery-2 -- rookery health --rolling')).output
    await until(async () => (await rolling()).includes('add-voter 3 --replace'), 'the advice', stepMs, 2000)
    await run(inPod('rookery quorum add-voter 3 --replace'))
    await expectService('lost volume')

    await run(inlineCommand('kubectl rollout restart statefulset/rookery'))
    await run('kubectl rollout status statefulset/rookery --timeout 9m')
    await expectService('rolling restart')

    await run(helmTest)
    load.endInput()
    const { stdout, output } = await load.ended(stepMs)
    expect(stdout, output).toContain('nothing acknowledged is lost')

    // With one pod gone the cluster can spare no other, so each preStop hook would wait its five minutes.
    await run('kubectl scale statefulset rookery --replicas 2')
    await run('kubectl wait pod/rookery-2 --for delete --timeout 9m')
    await run('helm uninstall rookery')
    await run('kubectl wait pods --selector app=rookery --for delete --timeout 200s')
  })
})
