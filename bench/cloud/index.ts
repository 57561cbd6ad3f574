import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../flags.ts'
import { findKafka } from '../rig/kafka.ts'
import { commitOf, machineText, useTemporaryDirectory } from '../rig/machine.ts'
import { chosenCases, runsOn } from './cases.ts'
import { type CloudOptions, help, parseCloudOptions } from './options.ts'
import { run } from './programs.ts'
import type { Job } from './testbed.ts'

/**
 * cloud: Rookery and Kafka on a cloud's disks and distances. cases.ts lists the cases, and bench/README.md
 * has the method.
 *
 * Each node has a disk with caps (volume.c) and a network with delay (line.c). This process checks the machine and
 * compiles those programs. Then measure.ts runs the cases in new namespaces, so every mount and address ends with the run.
 *
 * Numbers: a line for each run, and one with the medians. To compare: the ratios to the disk's cap, and to the application alone.
 * Where "% CPU busy" nears 100, or a node with one thread uses a whole core, the processor is the limit and not the disk.
 *
 * `args` are the arguments after `cloud`.
 */
export async function cloud(args: readonly string[]): Promise<void> {
  const options = parseCloudOptions(args)
  if (options === 'help') return console.log(help)
  const chosen = chosenCases(options.names)
  if (options.list) return console.log(chosen.map(([name, { about }]) => `${name.padEnd(32)}${about}`).join('\n'))
  const runnable = chosen.filter(([, each]) => options.systems.some((system) => runsOn(each, system)))
  if (runnable.length === 0) throw new UsageError('Kafka runs in none of these cases: expected --systems rookery')

  process.env.PATH += ':/usr/sbin:/sbin'
  checkMachine(options)
  const needsJava = runnable.some(([, each]) => each.needsJava)
  const kafka = needsJava || options.systems.includes('kafka') ? findKafka(options.kafkaJars) : undefined
  if (needsJava) checkProgram('javac', '-version', 'default-jdk-headless')
  const directory = useTemporaryDirectory()
  const job: Job = { options, directory, program: await programOf(options), jars: kafka?.jars }
  await compile(directory, needsJava ? kafka?.jars : undefined)

  console.log(`${machineText()}, commit ${commitOf(options.checkout ?? import.meta.dirname)}\n`)
  const measure = [process.execPath, join(sources, 'measure.ts'), JSON.stringify(job)]
  // The child ends when its input does, so it never outlives this process.
  const child = spawn('unshare', [...namespaces, ...measure], { stdio: ['pipe', 'inherit', 'inherit'] })
  const [code] = await once(child, 'exit')
  if (code !== 0) process.exitCode = 1
}

const sources = import.meta.dirname
const namespaces = ['--mount', '--net', '--propagation', 'private']

function checkMachine({ fileSystem }: CloudOptions): void {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) {
    throw new UsageError('The cloud benchmark needs Linux and root, for loop devices, mounts and namespaces')
  }
  const device = ['/dev/fuse', '/dev/net/tun', '/dev/loop-control'].find((path) => !existsSync(path))
  if (device !== undefined) throw new UsageError(`The cloud benchmark needs ${device}, which this machine lacks`)
  for (const program of ['unshare', 'nsenter', 'setpriv']) checkProgram(program, '--version', 'util-linux')
  checkProgram('losetup', '--version', 'mount')
  checkProgram('ip', '-V', 'iproute2')
  checkProgram('cc', '--version', 'gcc')
  checkProgram('pkg-config', '--version', 'pkg-config')
  checkProgram(`mkfs.${fileSystem}`, '-V', fileSystem === 'xfs' ? 'xfsprogs' : 'e2fsprogs')
  if (spawnSync('pkg-config', ['--exists', 'fuse3']).status !== 0) throw missing('libfuse 3', 'libfuse3-dev')
  const { status, stderr } = spawnSync('unshare', [...namespaces, 'true'], { encoding: 'utf8' })
  if (status !== 0) throw new UsageError(`The cloud benchmark needs the right to make namespaces: ${stderr.trim()}`)
}

function checkProgram(program: string, argument: string, debianPackage: string): void {
  if (spawnSync(program, [argument]).error !== undefined) throw missing(program, debianPackage)
}

function missing(name: string, debianPackage: string): UsageError {
  return new UsageError(`${name} is not on this machine; \`apt-get install ${debianPackage}\` brings it`)
}

/** This checkout is bundled anew, because its dist/ may be older than its sources. */
async function programOf({ checkout }: CloudOptions): Promise<string> {
  if (checkout === undefined) {
    process.once('exit', await (await import('../../test/support/vitest/built-program.ts')).setup())
    return process.env.ROOKERY_TEST_PROGRAM!
  }
  const program = join(checkout, 'dist/cli/main.js')
  if (existsSync(program)) return program
  throw new UsageError(
    `--checkout ${checkout}: expected a checkout in which \`npm run build\` has made dist/cli/main.js`,
  )
}

/** Compiles the Java programs too if there are `jars`. */
async function compile(directory: string, jars: string | undefined): Promise<void> {
  const cc = (name: string, ...flags: string[]) =>
    run('cc', '-O2', '-o', join(directory, name), join(sources, `${name}.c`), ...flags)
  const fuse = (await run('pkg-config', '--cflags', '--libs', 'fuse3')).split(/\s+/)
  const java = [join(sources, 'CloudLoad.java'), join(import.meta.dirname, '../applications/SteadyLoad.java')]
  await Promise.all([
    cc('volume', ...fuse, '-pthread'),
    cc('line'),
    cc('evict'),
    jars && run('javac', '-J-XX:TieredStopAtLevel=1', '-proc:none', '-cp', join(jars, '*'), '-d', directory, ...java),
  ])
}
