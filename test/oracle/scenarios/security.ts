import { type Api, apis } from '../../../src/foundation/protocol/index.ts'
import { securityRequests } from '../../support/security/security-requests.ts'
import type { Scenarios } from '../scenario.ts'
import { versionsOf } from '../versions.ts'

export const securityScenarios: Scenarios = {
  'ACLs, tokens, quotas and credentials, every version': async (broker) => {
    for (const [name, request] of Object.entries(securityRequests)) {
      if (name.startsWith('Alter')) continue // Kafka cannot switch off quotas and credentials
      const api: Api = apis[name as keyof typeof securityRequests]
      for (const version of versionsOf(api)) await broker.ask(api, version, request)
    }
    const owner = { ownerPrincipalType: 'User', ownerPrincipalName: 'app' }
    await broker.ask(apis.CreateDelegationToken, 3, { ...securityRequests.CreateDelegationToken, ...owner })
  },

  'filters for quotas': async (broker) => {
    for (const types of [['user'], ['ip'], [''], ['team'], ['user', 'client-id'], ['user', 'user'], ['user', 'ip']]) {
      for (const matchType of [0, 1, 2, 3]) {
        for (const match of [null, 'app']) {
          const components = types.map((entityType) => ({ entityType, matchType, match }))
          await broker.ask(apis.DescribeClientQuotas, 1, { components, strict: true })
        }
      }
    }
  },

  'a login on a listener without SASL': async (broker) => {
    for (const version of versionsOf(apis.SaslHandshake))
      await broker.ask(apis.SaslHandshake, version, { mechanism: 'PLAIN' })
    for (const version of versionsOf(apis.SaslAuthenticate)) {
      await broker.ask(apis.SaslAuthenticate, version, { authBytes: Buffer.from('\0app\0secret') })
    }
  },

  'credentials of named users': async (broker) => {
    for (const names of [[], ['app'], ['app', 'app'], ['']]) {
      await broker.ask(apis.DescribeUserScramCredentials, 0, { users: names.map((name) => ({ name })) })
    }
  },
}
