import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { Peer } from '../processes/peers.ts'
import { startProgram } from '../processes/programs.ts'

/** Runs nginx until the test ends. `blocks` are the content of its `http` block. */
export async function startNginx({ command }: Peer, folder: string, blocks: string): Promise<void> {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`)
  const file = join(folder, 'nginx.conf')
  await writeFile(
    file,
    `daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
    http { access_log off; ${paths.join(' ')} ${blocks} }`,
  )
  const nginx = startProgram(command, ['-e', 'stderr', '-p', folder, '-c', file])
  onTestFinished(async () => {
    nginx.kill('SIGKILL')
    await nginx.ended()
  })
  // It logs this after it has bound its ports.
  await nginx.until(({ stderr }) => stderr.includes('event method'), 'nginx listens')
}
