/** The systemd unit of an installed node. */
import { posix } from 'node:path'

/** The settings, certificates and data of an installed node. */
export const nodeHome = '/var/lib/rookery'
export const unitPath = '/etc/systemd/system/rookery.service'
export const startArguments = 'start --config node.properties --users-file users.txt'

/** Earlier releases of systemd lose the message of a `systemd-notify` that has already exited. */
export const minNotifySystemd = 246

export interface UnitOptions {
  /** The value of `ExecStart`. */
  readonly command: string
  /** The command tells systemd when the node has started. */
  readonly notifies: boolean
  /** Absolute paths, the metadata directory first. */
  readonly directories: readonly string[]
}

export function unitText({ command, notifies, directories }: UnitOptions): string {
  const [metadataDirectory = nodeHome, ...others] = directories
  const outside = directories.filter((path) => !`${path}/`.startsWith(`${nodeHome}/`))
  const mounts = [...new Set(others.flatMap(mountUnitsOf))]
  return `[Unit]
Description=Rookery
Wants=network-online.target
After=network-online.target
# Without its volume, the node would start with an empty directory on the root disk.
RequiresMountsFor=${pathWord(metadataDirectory)}
${mounts.length === 0 ? '' : `# A node starts without a log directory whose disk has failed.\nAfter=${mounts.join(' ')}\n`}
[Service]
ExecStart=${command}
${notifies ? notifyLines : ''}User=rookery
StateDirectory=rookery
StateDirectoryMode=0700
UMask=0077
WorkingDirectory=${nodeHome}
# A preloaded agent starts libuv's pool before Rookery can size it. 064 means 64 threads in that case only.
Environment=UV_THREADPOOL_SIZE=064
LimitNOFILE=100000
Restart=on-failure
RestartSec=5
# Exit code 2 means invalid settings, which a restart doesn't fix.
RestartPreventExitStatus=2
TimeoutStopSec=120
NoNewPrivileges=true
ProtectSystem=strict
${outside.map((path) => `ReadWritePaths=${pathWord(`-${path}`)}\n`).join('')}ProtectHome=true
PrivateTmp=true

[Install]
WantedBy=multi-user.target
`
}

const notifyLines = `Type=notify
NotifyAccess=all
# The node extends this time while it recovers its logs.
TimeoutStartSec=60
`

function pathWord(path: string): string {
  const text = path.replaceAll('%', '%%')
  return /^[\w./%-]+$/.test(text) ? text : JSON.stringify(text)
}

/** The names of the mount units that could hold `path`, as `systemd-escape --path` spells them. */
function mountUnitsOf(path: string): string[] {
  if (path === '/') return []
  const escaped = (text: string) => Array.from(Buffer.from(text), (byte) => `\\x${byte.toString(16).padStart(2, '0')}`)
  const name = path
    .slice(1)
    .replace(/^\.|[^\w:./]/gu, (character) => escaped(character).join(''))
    .replaceAll('/', '-')
  return [...mountUnitsOf(posix.dirname(path)), `${name}.mount`]
}
