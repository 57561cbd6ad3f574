import { equal, notEqual, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { type ParsedConfig, parseConfig } from '../../src/foundation/config/index.ts'
import { runProgram } from '../support/processes/programs.ts'

export const checkout = join(import.meta.dirname, '../..')

export const readDockerFile = (name: string): string => readFileSync(join(checkout, 'docker', name), 'utf8')

/** The Dockerfile's instructions, with continued lines joined. */
export function instructions(): { readonly name: string; readonly rest: string }[] {
  const lines = readDockerFile('Dockerfile').replaceAll('\\\n', ' ').split('\n')
  return lines
    .filter((line) => /^[A-Z]+ /.test(line))
    .map((line) => ({ name: line.split(' ', 1)[0]!, rest: line.slice(line.indexOf(' ') + 1).trim() }))
}

export function imageVariables(): Record<string, string> {
  const set = instructions().filter(({ name }) => name === 'ENV')
  return Object.fromEntries(set.map(({ rest }) => rest.split(/=(.*)/)))
}

export function healthCheck(): string[] {
  const { rest } = instructions().find(({ name }) => name === 'HEALTHCHECK')!
  return JSON.parse(rest.slice(rest.indexOf('['))) as string[]
}

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string }
}

interface Container {
  readonly command: readonly string[]
  readonly env: readonly {
    readonly name: string
    readonly value?: unknown
    readonly valueFrom?: {
      readonly resourceFieldRef?: { readonly resource: string }
      readonly fieldRef?: { readonly fieldPath: string }
      readonly secretKeyRef?: { readonly key: string }
    }
  }[]
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[]
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[]
  readonly securityContext: { readonly readOnlyRootFilesystem: boolean }
  readonly resources: { readonly requests: { readonly memory: string } }
  readonly livenessProbe: Probe
  readonly readinessProbe: Probe
  readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } }
}

/** The Kubernetes namespace in which the tests apply a manifest. */
export const namespace = 'streaming'

/** A container's variables, with those of the downward API and references expanded. A Secret's key `k` holds `secret-k`. */
export function variablesOf({ env, resources }: Container): Record<string, string> {
  const fields: Record<string, string> = {
    'metadata.namespace': namespace,
    "metadata.labels['topology.kubernetes.io/zone']": 'zone-a',
  }
  const variables: Record<string, string> = {}
  for (const { name, value, valueFrom: { fieldRef, resourceFieldRef, secretKeyRef } = {} } of env) {
    if (fieldRef !== undefined) variables[name] = fields[fieldRef.fieldPath]!
    else if (resourceFieldRef?.resource === 'requests.memory') {
      const [, count, unit] = /^(\d+)([MG])i$/.exec(resources.requests.memory)!
      variables[name] = String(Number(count) * 2 ** (unit === 'M' ? 20 : 30))
    } else if (secretKeyRef !== undefined) variables[name] = `secret-${secretKeyRef.key}`
    else {
      ok(typeof value === 'string', `Kubernetes takes only a string for ${name}`)
      variables[name] = value.replace(/\$\((\w+)\)/g, (reference, other: string) => variables[other] ?? reference)
    }
  }
  return variables
}

/** The settings of each pod, as its shell would give them to Rookery. A mounted file holds its own path. */
export async function podConfigs({ metadata, spec }: StatefulSet): Promise<ParsedConfig[]> {
  const container = spec.template.spec.containers[0]!
  const [shell, flags, script] = container.command
  const shown = script!.replace('exec rookery start', 'exec env')
  notEqual(shown, script)
  const configs: ParsedConfig[] = []
  for (let ordinal = 0; ordinal < spec.replicas; ordinal++) {
    const given = { ...imageVariables(), ...variablesOf(container), HOSTNAME: `${metadata.name}-${ordinal}` }
    const { exitCode, stdout, output } = await runProgram(shell!, [flags!, shown], { env: given })
    equal(exitCode, 0, output)
    const lines = stdout.split('\n').filter((line) => line.startsWith('ROOKERY_'))
    const env = Object.fromEntries(lines.map((line) => line.split(/=(.*)/s)))
    configs.push(parseConfig({ env, readFile: (path) => path }))
  }
  return configs
}

interface KubernetesObject<Spec> {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly spec: Spec
}

type Service = KubernetesObject<{
  readonly clusterIP?: string
  readonly publishNotReadyAddresses?: boolean
  readonly ports: readonly { readonly name: string; readonly port: number }[]
}>

export type StatefulSet = KubernetesObject<{
  readonly serviceName: string
  readonly replicas: number
  readonly podManagementPolicy: string
  readonly selector: { readonly matchLabels: unknown }
  readonly template: {
    readonly metadata: {
      readonly labels: { readonly app: string }
      readonly annotations: Readonly<Record<string, string>>
    }
    readonly spec: {
      readonly enableServiceLinks?: boolean
      readonly terminationGracePeriodSeconds: number
      readonly securityContext: { readonly runAsUser: number; readonly runAsGroup: number; readonly fsGroup: number }
      readonly containers: readonly Container[]
      readonly volumes: readonly { readonly name: string }[]
    }
  }
  readonly volumeClaimTemplates: readonly { readonly metadata: { readonly name: string } }[]
}>

/** The objects of a Kubernetes file, and its syntax errors. */
export function manifestsOf(name: string) {
  const documents = parseAllDocuments(readDockerFile(name))
  const objects = documents.map((document) => document.toJS() as KubernetesObject<unknown>)
  return {
    errors: documents.flatMap(({ errors }) => errors),
    objects,
    statefulSets: objects.filter(({ kind }) => kind === 'StatefulSet') as StatefulSet[],
    services: objects.filter(({ kind }) => kind === 'Service') as Service[],
  }
}
