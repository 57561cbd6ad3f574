/**
 * Debian machines with systemd as process 1 and sshd, on a bridge without a route out. Each has an overlay on one disk image,
 * and its own namespaces and cgroup. This process must run in namespaces of its own, as the operator's computer.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../support/condition.ts'
import { hostImage } from '../../support/processes/peers.ts'
import { type Outcome, runProgram } from '../../support/processes/programs.ts'

const names = [1, 2, 3, 4, 5, 6].map((number) => `kafka-${number}`)
const addressOf = (name: string) => `10.99.0.${names.indexOf(name) + 1}`

/** The machines share this kernel, so they get no unit that configures it. */
const maskedUnits = `systemd-sysctl.service systemd-binfmt.service systemd-modules-load.service systemd-pstore.service
  systemd-random-seed.service systemd-remount-fs.service console-getty.service getty.target timers.target
  proc-sys-fs-binfmt_misc.automount sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount
  sys-fs-fuse-connections.mount dev-hugepages.mount systemd-journald-audit.socket e2scrub_reap.service`.split(/\s+/)

/** Runs as process 1 of the machine, in its root directory. */
const bootScript = `
  hostname "$0"
  mount -t proc proc proc; mount --bind proc/sys proc/sys; mount -o remount,bind,ro proc/sys
  mount -t sysfs -o ro sysfs sys; mount -t cgroup2 cgroup2 sys/fs/cgroup
  mount -t tmpfs -o mode=755 run run; mount -t tmpfs -o mode=755 dev dev
  for name in null zero full random urandom tty; do cp -a /dev/$name dev/; done
  mkdir -p dev/pts dev/shm .old; mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts; ln -s pts/ptmx dev/ptmx
  pivot_root . .old; cd /; hash -r; umount -l /.old; mount --make-rshared /
  exec env -i container=test /usr/bin/setpriv \\
    --bounding-set=-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read /lib/systemd/systemd`

export async function shell(script: string, cwd?: string): Promise<string> {
  const { exitCode, stdout, output } = await runProgram('sh', ['-ec', script], { cwd })
  if (exitCode !== 0) throw new Error(`Ended with ${exitCode}: ${output}`)
  return stdout
}

export class Machines {
  readonly #folder: string
  readonly #cgroup: string
  readonly #running = new Map<string, { readonly holder: ChildProcess; readonly disk: string }>()
  #count = 0

  /** Afterwards `ssh NAME` logs in as the user ops, who may use sudo. That user's profile prints a greeting. */
  static async create(folder: string, cgroup: string): Promise<Machines> {
    const known = join(folder, 'known_hosts')
    const settings = `User ops\nIdentityFile ${folder}/key\nIdentitiesOnly yes\nUserKnownHostsFile ${known}\nStrictHostKeyChecking yes\n`
    writeFileSync(join(folder, 'ssh_config'), settings)
    writeFileSync(join(folder, 'hosts'), hostsText())
    await shell(
      `mount -t tmpfs run /run; mount --bind hosts /etc/hosts
      ip link set lo up; ip link add bridge0 type bridge; ip address add 10.99.0.254/24 dev bridge0; ip link set bridge0 up
      ssh-keygen -q -t ed25519 -N '' -f key; : >known_hosts
      mkdir bin image; printf '#!/bin/sh\\nexec %s -F %s "$@"\\n' "$(command -v ssh)" "$PWD/ssh_config" >bin/ssh; chmod +x bin/ssh
      tar -xf '${hostImage}' -C image --numeric-owner; cd image
      for unit in ${maskedUnits.join(' ')}; do ln -sf /dev/null etc/systemd/system/$unit; done
      chroot . useradd --create-home --shell /bin/bash --password '*' ops
      printf 'Defaults !fqdn\\nops ALL=(ALL) NOPASSWD: ALL\\n' >etc/sudoers.d/ops
      sed -i "1i printf 'Welcome. '" home/ops/.bashrc; chroot . groupadd rookery
      mkdir home/ops/.ssh; cp ../key.pub home/ops/.ssh/authorized_keys; chmod -R a+rX home/ops/.ssh
      rm -f etc/ssh/ssh_host_* var/lib/dbus/machine-id; echo nameserver 127.0.0.1 >etc/resolv.conf`,
      folder,
    )
    process.env.PATH = `${join(folder, 'bin')}:${process.env.PATH}`
    return new Machines(folder, cgroup)
  }

  private constructor(folder: string, cgroup: string) {
    this.#folder = folder
    this.#cgroup = cgroup
  }

  /** Boots new, empty machines, and tells ssh their keys. */
  async boot(...machines: readonly string[]): Promise<void> {
    await Promise.all(machines.map((name) => this.#boot(name, `m${++this.#count}`)))
  }

  async #boot(name: string, id: string): Promise<void> {
    const [directory, cgroup] = [join(this.#folder, id), join(this.#cgroup, id)]
    const disk = join(directory, 'root')
    for (const path of [cgroup, disk]) mkdirSync(path, { recursive: true })
    await shell(
      `mkdir -m 755 upper work; mount -t overlay -o lowerdir=../image,upperdir=upper,workdir=work overlay root
      echo ${name} >root/etc/hostname; tr -d - </proc/sys/kernel/random/uuid >root/etc/machine-id
      ssh-keygen -q -t ed25519 -N '' -f root/etc/ssh/ssh_host_ed25519_key
      ip netns add ${id}; ip link add ${name} type veth peer eth0 netns ${id}; ip link set ${name} master bridge0 up
      ip -n ${id} link set eth0 address 02:00:00:00:00:0${name.at(-1)} up; ip -n ${id} link set lo up
      ip -n ${id} address add ${addressOf(name)}/24 dev eth0`,
      directory,
    )
    writeFileSync(join(disk, 'etc/hosts'), hostsText(name))
    chmodSync(join(disk, 'etc/hosts'), 0o644)
    const key = readFileSync(join(disk, 'etc/ssh/ssh_host_ed25519_key.pub'), 'utf8')
    appendFileSync(join(this.#folder, 'known_hosts'), `${name} ${key}`)
    const unshare = 'unshare --mount --uts --ipc --cgroup --pid --fork --kill-child'
    const enter = `echo 0 >'${cgroup}/cgroup.procs'; exec nsenter --net=/run/netns/${id} ${unshare} sh -ec "$1" ${name}`
    const holder = spawn('sh', ['-ec', enter, 'sh', bootScript], { cwd: disk, stdio: ['ignore', 'ignore', 'inherit'] })
    this.#running.set(name, { holder, disk })
    await until(async () => (await this.attempt(name, 'true')).exitCode === 0, `${name} boots`, 120_000, 300)
  }

  /** The machine is gone for good. */
  async destroy(name: string): Promise<void> {
    const { holder } = this.#running.get(name)!
    this.#running.delete(name)
    await shell(`ip link delete ${name}; sed -i '/^${name} /d' known_hosts`, this.#folder)
    holder.kill('SIGKILL')
    await once(holder, 'exit')
  }

  /** A path on the machine, as this process sees it. */
  pathOn(name: string, path: string): string {
    return join(this.#running.get(name)!.disk, path)
  }

  /** Runs a script over ssh, as ops. It ends at its first failure. */
  async attempt(name: string, script: string): Promise<Outcome> {
    const outcome = await runProgram('ssh', ['-o', 'BatchMode=yes', name, 'sh -e'], {
      input: `{\n${script}\n} </dev/null`,
      timeoutMs: 300_000,
    })
    return { ...outcome, stdout: outcome.stdout.replace('Welcome. ', '') }
  }

  /** Returns the output of a script that must pass. */
  async run(name: string, script: string): Promise<string> {
    const { exitCode, stdout, stderr, output } = await this.attempt(name, script)
    if (exitCode !== 0) throw new Error(`\`${script}\` ended with ${exitCode}: ${output}`)
    return stdout + stderr
  }
}

/** As Debian's installer does, a machine maps its own name to 127.0.1.1. */
function hostsText(own?: string): string {
  return `127.0.0.1 localhost\n${names.map((name) => `${name === own ? '127.0.1.1' : addressOf(name)} ${name}\n`).join('')}`
}
