import { expect, test } from 'vitest'
import { tryControllerListener } from '../../../support/clients/controller-listener.ts'
import { ClusterProcesses, votersOf } from '../../../support/processes/cluster-processes.ts'
import { standardAuthorizer } from '../../../support/security/acls.ts'
import { plainModule } from '../../../support/security/logins.ts'

const accepted = { 'allow.open.controller.listener': 'true' }

/** Node 1 is the only voter, and node 2 is only a broker. */
function prepare(): Promise<ClusterProcesses> {
  return ClusterProcesses.prepare({
    nodeCount: 2,
    config: {
      ...standardAuthorizer,
      // The harness calls the client listener PLAINTEXT.
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'super.users': 'User:broker',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.plaintext.plain.sasl.jaas.config': `${plainModule} username="broker" password="secret" user_broker="secret";`,
    },
    forNode: (id, cluster) => ({
      config: {
        'controller.quorum.voters': votersOf(cluster.ports.slice(0, 1)),
        ...(id === 2 && { 'process.roles': 'broker', listeners: `PLAINTEXT://${cluster.address(id)}` }),
      },
    }),
  })
}

test('the only voter keeps an open controller listener closed, and refuses to once a broker has joined', async () => {
  await using cluster = await prepare()
  await cluster.launch(1).whenServing()
  expect(await tryControllerListener(cluster.ports[0]!.controller, {})).toContain('ECONNREFUSED')
  await cluster.node(1).stop()

  await Promise.all(cluster.ids.map((id) => cluster.launch(id, accepted).whenServing()))
  await cluster.node(2).stop()
  await cluster.node(1).stop()

  const { exitCode, stdout, stderr } = await cluster.launch(1).program.ended()
  expect(exitCode).not.toBe(0)
  expect(stdout + stderr).toMatch(
    /Node 2 needs this node's controller listener.*allow\.open\.controller\.listener=true/,
  )
  await cluster.launch(1, accepted).whenServing()
}, 120_000)
