import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { RookeryError } from '../../foundation/base/index.ts'
import { type Reply, type RouteRequest, textReply, wrongMethod } from '../route.ts'

const files = new Map([
  ['/', { name: 'index.html', type: 'text/html' }],
  ['/assets/main.js', { name: 'main.js', type: 'text/javascript' }],
  ['/assets/style.css', { name: 'style.css', type: 'text/css' }],
  ['/assets/icon.svg', { name: 'icon.svg', type: 'image/svg+xml' }],
])

const ownPath = fileURLToPath(import.meta.url)
const isCheckout = ownPath.endsWith('.ts')
const directory = join(dirname(ownPath), isCheckout ? 'page' : '../console')

/** The script of a checkout, which has no build step. */
let bundled: Promise<string> | undefined

class PageBuildError extends RookeryError {
  override readonly code = 'CONSOLE_NOT_BUILT'
}

export async function pageFile({ method, path, headers }: RouteRequest): Promise<Reply> {
  const file = files.get(path)
  if (file === undefined) return textReply(404, 'Not found')
  if (method !== 'GET') return wrongMethod(method, 'GET, HEAD')
  // Every file waits for the script, so that a failed build shows its message instead of an empty page.
  if (isCheckout) bundled ??= bundle()
  const script = await bundled
  const body = file.name === 'main.js' && script !== undefined ? script : await readFile(join(directory, file.name))
  const reply = { status: 200, contentType: `${file.type}; charset=utf-8`, body }
  if (!headers['accept-encoding']?.includes('gzip')) return reply
  return { ...reply, body: await promisify(gzip)(body), headers: { 'content-encoding': 'gzip' } }
}

/** Runs in another process, to keep the bundler's memory and threads out of the broker. */
async function bundle(): Promise<string> {
  const cwd = join(dirname(ownPath), '../../..')
  try {
    return (await promisify(execFile)(process.execPath, ['scripts/bundle-console.ts'], { cwd })).stdout
  } catch (cause) {
    bundled = undefined
    throw new PageBuildError('The console cannot be built: run npm ci. npm run build shows other causes', { cause })
  }
}
