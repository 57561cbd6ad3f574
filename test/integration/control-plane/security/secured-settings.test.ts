import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { readTextFile } from '../../../../src/cli/local-files/settings-files.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { RookeryProcess } from '../../../support/processes/rookery-process.ts'
import { createAuthority, openssl } from '../../../support/security/certificates.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

// Settings of secured brokers in the shapes that guides and compose files give them.

const folder = await temporaryFolder()
afterAll(() => folder[Symbol.asyncDispose]())
const at = (name: string) => join(folder.path, name)
const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const scramModule = 'org.apache.kafka.common.security.scram.ScramLoginModule required'
const quorum = (prefix: string) => `
${prefix}NODE_ID=1
${prefix}PROCESS_ROLES=broker,controller
${prefix}CONTROLLER_QUORUM_VOTERS=1@localhost:PORT2
${prefix}CONTROLLER_LISTENER_NAMES=CONTROLLER`
const trust = `ssl.truststore.location=${at('ca.crt')}`
const login = (mechanism: string) => `sasl.mechanism=${mechanism}\nsasl.username=admin\nsasl.password=admin-secret`

const setups = {
  "Apache's image with a JAAS file": {
    env: `${quorum('KAFKA_')}
KAFKA_LISTENERS=SASL_PLAINTEXT_HOST://localhost:PORT0,SASL_PLAINTEXT://localhost:PORT1,CONTROLLER://localhost:PORT2
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_PLAINTEXT_HOST:SASL_PLAINTEXT
KAFKA_INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT
KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer
KAFKA_SUPER_USERS=User:admin;User:ANONYMOUS
KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=${at('jaas.conf')}`,
    client: `security.protocol=SASL_PLAINTEXT\n${login('PLAIN')}`,
  },
  "Apache's image with client certificates": {
    env: `${quorum('KAFKA_')}
KAFKA_LISTENERS=SSL://localhost:PORT0,SSL-INTERNAL://localhost:PORT1,CONTROLLER://localhost:PORT2
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL
KAFKA_INTER_BROKER_LISTENER_NAME=SSL-INTERNAL
KAFKA_SSL_KEYSTORE_FILENAME=${at('kafka.keystore.jks')}
KAFKA_SSL_KEYSTORE_CREDENTIALS=${at('credentials')}
KAFKA_SSL_KEY_CREDENTIALS=${at('credentials')}
KAFKA_SSL_TRUSTSTORE_FILENAME=${at('kafka.truststore.jks')}
KAFKA_SSL_TRUSTSTORE_CREDENTIALS=${at('credentials')}
KAFKA_SSL_CLIENT_AUTH=required
KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM= `,
    client: `security.protocol=SSL\n${trust}\nssl.keystore.location=${at('kafka.keystore.jks')}\nssl.keystore.password=changeit`,
  },
  "Confluent's image with JAAS variables": {
    env: `${quorum('KAFKA_')}
KAFKA_LISTENERS=SASL_HOST://localhost:PORT0,BROKER://localhost:PORT1,CONTROLLER://localhost:PORT2
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT,SASL_HOST:SASL_PLAINTEXT
KAFKA_INTER_BROKER_LISTENER_NAME=BROKER
KAFKA_LISTENER_NAME_SASL__HOST_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-256
KAFKA_LISTENER_NAME_SASL__HOST_PLAIN_SASL_JAAS_CONFIG=${plainModule} user_admin="admin-secret";
KAFKA_LISTENER_NAME_SASL__HOST_SCRAM___SHA___256_SASL_JAAS_CONFIG=${scramModule};
KAFKA_SASL_JAAS_CONFIG=${plainModule} username="admin" password="admin-secret";
KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=true`,
    client: `security.protocol=SASL_PLAINTEXT\n${login('PLAIN')}`,
  },
  "Bitnami's image with users": {
    env: `${quorum('KAFKA_CFG_')}
KAFKA_CFG_LISTENERS=CLIENT://localhost:PORT0,CONTROLLER://localhost:PORT2
KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:SASL_PLAINTEXT,CLIENT:SASL_PLAINTEXT
KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN
KAFKA_CONTROLLER_USER=controller
KAFKA_CONTROLLER_PASSWORD=controller-secret
KAFKA_CFG_INTER_BROKER_LISTENER_NAME=CLIENT
KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
KAFKA_CLIENT_LISTENER_NAME=CLIENT
KAFKA_CLIENT_USERS=app,admin
KAFKA_CLIENT_PASSWORDS=app-secret,admin-secret
KAFKA_INTER_BROKER_USER=broker
KAFKA_INTER_BROKER_PASSWORD=broker-secret`,
    client: `security.protocol=SASL_PLAINTEXT\n${login('SCRAM-SHA-512')}`,
  },
  'an older file, mounted in the image': {
    env: `ROOKERY_IMAGE_LOG_DIRS=data\nROOKERY_USERS=admin=admin-secret\nROOKERY_COMMAND_CONFIG=${at('client')}`,
    file: `
listeners=SASL_SSL://localhost:PORT0
security.inter.broker.protocol=SASL_SSL
security.protocol=SASL_SSL
ssl.keystore.type=JKS
ssl.keystore.location=${at('kafka.keystore.jks')}
ssl.keystore.password=changeit
ssl.key.password=changeit
ssl.protocol=TLS
ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1
ssl.secure.random.implementation=SHA1PRNG
ssl.endpoint.identification.algorithm=HTTPS
sasl.enabled.mechanisms=GSSAPI, SCRAM-SHA-512
sasl.mechanism=SCRAM-SHA-512
sasl.kerberos.service.name=kafka
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=${scramModule} \\
    username="admin" \\
    password="admin-secret";
principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:admin; User:CN=kafka,O=Example;`,
    client: `security.protocol=SASL_SSL\n${trust}\n${login('SCRAM-SHA-512')}`,
  },
}

describeWithPeer('openssl', 'the settings of a secured Kafka', () => {
  beforeAll(() => {
    createAuthority(folder.path, 'ca').issue('kafka')
    const store = ['pkcs12', '-export', '-passout', 'pass:changeit', '-in']
    openssl(folder.path, [...store, 'kafka.pem', '-out', 'kafka.keystore.jks'])
    openssl(folder.path, [...store, 'ca.crt', '-nokeys', '-out', 'kafka.truststore.jks'])
    writeFileSync(at('credentials'), 'changeit\n')
    writeFileSync(
      at('jaas.conf'),
      `KafkaServer {\n ${plainModule}\n username="admin"\n password="admin-secret"\n user_admin="admin-secret";\n};\nClient {};`,
    )
  })

  test.each(Object.entries(setups))('%s: serves its client and nobody else', async (_name, setup) => {
    await using data = await temporaryFolder()
    const ports = await freePorts(3)
    const here = (text: string) => text.replace(/PORT(\d)/g, (_, index: string) => String(ports[Number(index)]))
    const env = Object.fromEntries(Array.from(here(setup.env).matchAll(/^(\w+)=(.*)$/gm), (match) => match.slice(1)))
    writeFileSync(at('server'), 'file' in setup ? here(setup.file) : '')
    writeFileSync(at('client'), setup.client)
    const node = new RookeryProcess(['start', '-c', at('server'), '-o', 'http.port=-1'], { env, cwd: data.path })
    try {
      await node.untilSays('node started')
      const create = ['topics', 'create', 'orders', '-b', `localhost:${ports[0]}`]
      expect((await rookeryInProcess(...create)).stderr).toMatch(/speaks TLS|requires a login/)
      expect(await rookeryInProcess(...create, '--command-config', at('client'))).toMatchObject({ code: 0, stderr: '' })
      expect(node.stdout + node.stderr).not.toMatch(/-secret|changeit/)
    } finally {
      await node.signal('SIGTERM')
    }
  })

  test("Bitnami's folder of certificates is found, and client certificates are required as there", () => {
    const certs = '/bitnami/kafka/config/certs/'
    const env = { KAFKA_CFG_LISTENERS: 'SSL://localhost:0', KAFKA_CERTIFICATE_PASSWORD: 'changeit' }
    const readFile = (path: string, comments?: RegExp) => readTextFile(at(path.replace(certs, '')), comments)
    expect(parseConfig({ env, readFile }).listenerTls.get('SSL')?.config).toMatchObject({
      clientAuth: 'required',
      keyStore: { location: { text: `${certs}kafka.keystore.jks` }, password: { text: 'changeit' } },
      trustStore: { location: { text: `${certs}kafka.truststore.jks` } },
    })
  })
})
