import { expect, test } from 'vitest'
import { parseProperties } from '../../src/foundation/config/index.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { readmeExample } from '../support/manual/readme.ts'
import { BrokerProcess } from '../support/processes/broker-process.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { startS3Server } from '../support/processes/s3-server.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

describeWithPeer('seaweedfs', 'The guide to tiered storage', (weed) => {
  test('runs as it is written, and no output has the secret', { timeout: 180_000 }, async () => {
    await using s3 = await startS3Server(weed)
    await using folder = await temporaryFolder()
    const settings = parseProperties(readmeExample('tiered-settings', '').replace('my-bucket', s3.bucket))
    const config = Object.fromEntries(settings.map(({ key, text }) => [key, text]))
    await using broker = await BrokerProcess.start({ folder: folder.path, config, env: s3.env })
    const run = async (lines: string) => {
      let output = ''
      for (const line of lines.trim().split('\n')) {
        const { code, stdout, stderr } = await rookeryInProcess(
          ...line.split(' ').slice(1),
          '-b',
          broker.bootstrapServers,
        )
        expect(code, `${line}\n${stdout}${stderr}`).toBe(0)
        output += stdout
      }
      return output
    }
    const output = await run(readmeExample('tiered-commands', ''))
    expect(output).toMatch(/LOCAL +REMOTE[\s\S]*OK +tiering +s3:\/\/backups\/rookery/)
    expect(await run(`${readmeExample('tiered-off', '')}rookery topics describe orders`)).not.toContain('REMOTE')
    const described = await run('rookery configs describe broker 1 --all')
    expect(described).toContain('remote.log.storage.url')
    expect(output + described + broker.program.stdout).not.toContain(s3.credentials.secretAccessKey)
  })
})
