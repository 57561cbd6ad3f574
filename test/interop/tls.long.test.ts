import { X509Certificate } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { certificatePrincipal } from '../../src/control-plane/security/index.ts'
import { parseConfig } from '../../src/foundation/config/index.ts'
import { startLoggedBroker } from '../support/in-process/logged-broker.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runPeer, runProgram } from '../support/processes/programs.ts'
import { createAuthority, openssl } from '../support/security/certificates.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

const subjects = [
  '/C=DE/ST=Bavaria/L=München/O=Shop, Inc./OU=ServiceUsers/CN=App',
  '/DC=com/DC=example/UID=7/street=Main 1/CN=ops/emailAddress=ops@example.com/serialNumber=12/title=Dr',
  '/O=a+OU=b/CN=several',
  '/O=  blanks  /OU=#1 a=b;c<d>"e"\\+f\\\\g/CN=x\\/y',
  '/CN=evil,OU=ServiceUsers',
]
const ruleTexts = [
  'DEFAULT',
  'RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U ,DEFAULT',
  'RULE:^CN=([^,]{1,3}),OU=(.*?),.*$/$1@$2$4/',
  'RULE:CN=(.*?)/$1!/,RULE:(.*)/<$0>/',
  `RULE:(?i)\\Acn=(?<user>\\w+)\\/.*/\\$\\/\${user}/,RULE:.*\\QInc.\\E.*/shop/`,
]

describeWithPeer('kafka-compiled', 'TLS and Java', (java) => {
  test('certificates get the same user names as in Kafka', async () => {
    await using folder = await temporaryFolder()
    const ca = createAuthority(folder.path, 'ca')
    const pems = subjects.map((subject) => readFileSync(ca.issue('client', { subject }).certificateFile))
    const file = join(folder.path, 'all.pem')
    writeFileSync(file, Buffer.concat(pems))
    const nameOf = (pem: Buffer, text: string) => {
      const overrides = {
        listeners: 'SSL://:0',
        'ssl.keystore.location': 'unread',
        'ssl.principal.mapping.rules': text,
      }
      const rules = parseConfig({ overrides }).listenerTls.get('SSL')?.principalRules
      const principal = certificatePrincipal(new X509Certificate(pem), rules)
      return 'close' in principal ? 'refused' : principal.name
    }
    const kafka = await runPeer(java, [join(import.meta.dirname, 'java/PrincipalNames.java'), file, ...ruleTexts])
    const names = pems.flatMap((pem) => ruleTexts.map((text) => nameOf(pem, text)))
    expect(names, kafka.stderr).toEqual(kafka.stdout.split('\n').slice(0, -1))
  })

  test("stores made by keytool, as in Kafka's manual, serve kafka-configs, which replaces one", async () => {
    await using folder = await temporaryFolder()
    const at = (name: string) => join(folder.path, name)
    const keytool = async (line: string) => {
      const args = ['-J-XX:TieredStopAtLevel=1', ...line.split(' '), '-storepass', 'secret', '-noprompt']
      const { exitCode, output } = await runProgram('keytool', args, { cwd: folder.path })
      expect(exitCode, output).toBe(0)
    }
    const ca = createAuthority(folder.path, 'ca')
    writeFileSync(at('names'), 'subjectAltName=IP:127.0.0.1')
    await keytool('-importcert -keystore trust.jks -alias CARoot -file ca.crt')
    writeFileSync(at('keys.jks'), readFileSync(at('trust.jks')))
    await keytool('-genkeypair -keystore keys.jks -keyalg RSA -keysize 2048 -dname CN=broker')
    await keytool('-certreq -keystore keys.jks -file broker.csr')
    openssl(folder.path, 'x509 -req -in broker.csr -CA ca.crt -CAkey ca.key -extfile names -out broker.crt'.split(' '))
    await keytool('-importcert -keystore keys.jks -file broker.crt')
    const stores = {
      'ssl.keystore.location': at('keys.jks'),
      'ssl.keystore.password': 'secret',
      'ssl.key.password': 'secret',
      'ssl.truststore.location': at('trust.jks'),
      'ssl.truststore.password': 'secret',
    }
    await using broker = await startLoggedBroker({
      config: { listeners: 'SSL://127.0.0.1:0', 'ssl.client.auth': 'required', ...stores },
    })
    const lines = Object.entries({ ...stores, 'security.protocol': 'SSL' }).map((entry) => entry.join('='))
    writeFileSync(at('client.properties'), lines.join('\n'))
    const { exitCode, output } = await runPeer(java, [
      'org.apache.kafka.tools.ConfigCommand',
      ...['--bootstrap-server', broker.bootstrapServers, '--command-config', at('client.properties')],
      ...['--entity-type', 'brokers', '--entity-name', '1', '--alter', '--add-config'],
      `listener.name.ssl.ssl.keystore.location=${ca.issue('renewed').keyStoreFile}`,
    ])
    expect(exitCode, output).toBe(0)
    const reloads = broker.logLines.filter(({ message }) => message === 'certificates reloaded')
    expect(reloads).toMatchObject([{ fields: { subject: 'CN=renewed' } }])
  })
})

describeWithPeer('kcat', 'TLS and kcat', (kcat) => {
  test.each(['TLSv1.2', 'TLSv1.3'])('records go there and back over %s with a client certificate', async (version) => {
    await using folder = await temporaryFolder()
    const ca = createAuthority(folder.path, 'ca')
    const { keyStoreFile, keyFile, certificateFile } = ca.issue('both')
    const config = {
      listeners: 'SSL://127.0.0.1:0',
      'ssl.keystore.location': keyStoreFile,
      // As in Java, a certificate that is no CA can be trusted by itself.
      'ssl.truststore.location': certificateFile,
      'ssl.client.auth': 'required',
      'ssl.enabled.protocols': version,
    }
    await using broker = await startLoggedBroker({ topics: ['orders'], config })
    const settings = [
      'security.protocol=SSL',
      `ssl.ca.location=${ca.file}`,
      `ssl.key.location=${keyFile}`,
      `ssl.certificate.location=${certificateFile}`,
    ]
    // Older versions of librdkafka cannot match an IP address.
    settings.push('ssl.endpoint.identification.algorithm=none')
    const args = [
      '-b',
      broker.bootstrapServers,
      '-m',
      '30',
      '-t',
      'orders',
      ...settings.flatMap((each) => ['-X', each]),
    ]
    const input = Array.from({ length: 50_000 }, (_, index) => `record ${index}\n`).join('')
    const produced = await runPeer(kcat, ['-P', ...args], { input })
    expect(produced.exitCode, produced.output).toBe(0)
    const { stdout, stderr } = await runPeer(kcat, ['-C', ...args, '-o', 'beginning', '-e', '-q'])
    expect(stdout === input, stderr).toBe(true)
  })
})
