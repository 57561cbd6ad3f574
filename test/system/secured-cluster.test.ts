import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openGuideShell } from '../support/manual/guide-shell.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runPeer } from '../support/processes/programs.ts'

describeWithPeer('namespaces', 'the cluster of rookery init', (namespaces) => {
  test('keeps strangers out, and loses nothing through a renewal, a killed node and its replacement', {
    timeout: 600_000,
  }, async () => {
    const main = join(import.meta.dirname, 'secured-cluster/main.ts')
    const { ROOKERY_TEST_PROGRAM, ROOKERY_TEST_THREADS } = process.env
    const { exitCode, output } = await runPeer(namespaces, [process.execPath, main], {
      env: { ROOKERY_TEST_PROGRAM, ROOKERY_TEST_THREADS },
      timeoutMs: 580_000,
    })
    expect(exitCode, output).toBe(0)
  })

  test('install.sh installs a node and later its new certificate, but replaces no edited file and no other node', async () => {
    await using shell = await openGuideShell()
    await shell.run('rookery init a b c; cp -r rookery-cluster/a first; rookery init --renew a')
    // A machine of its own, in which `rookery` is another name of root, and systemctl only prints.
    const script = `
      mkdir -p etc/systemd/system
      echo 'rookery:x:0:0::/:/bin/false' > etc/passwd
      for folder in /var/lib /run /usr/local/bin; do mount -t tmpfs none $folder; done
      mount --bind etc /etc
      mkdir -p /run/systemd/system
      export PATH=/usr/local/bin:/usr/bin:/bin
      for name in rookery systemctl; do echo 'echo "$@"' > /usr/local/bin/$name; chmod +x /usr/local/bin/$name; done
      sh first/install.sh
      echo num.partitions=3 >> /var/lib/rookery/node.properties
      sh rookery-cluster/a/install.sh
      sh rookery-cluster/b/install.sh || echo refused
      cmp rookery-cluster/a/node.pem /var/lib/rookery/node.pem
      cmp first/rookery.service /etc/systemd/system/rookery.service
      tail -1 /var/lib/rookery/node.properties
      stat -c %a /var/lib/rookery /var/lib/rookery/*`
    const { exitCode, stdout, stderr, output } = await runPeer(namespaces, ['sh', '-ec', script], {
      cwd: shell.path,
    })
    expect(exitCode, output).toBe(0)
    expect(stdout).toMatch(/^enable --now rookery\n.*refused\nnum.partitions=3\n700\n(600\n){4}$/s)
    expect(stderr).toMatch(/Kept .*node.properties.*\n.*belongs to another node/)
  })
})
