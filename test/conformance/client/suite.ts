/** The suite of `rookery/client`. It runs unchanged on Rookery, Apache Kafka 4.4 and Apache Kafka 3.9. */
import { describe } from 'vitest'
import type { Peer } from '../../support/processes/peers.ts'
import { adminCases } from './administering.ts'
import { connectingCases } from './connecting.ts'
import { consumingCases } from './consuming.ts'
import { sendingCases } from './sending.ts'
import { Stage } from './stage.ts'
import { transactionCases } from './transactions.ts'

/** Without `kafka` the broker is Rookery. */
export function clientSuite(kafka?: Peer): void {
  const stage = new Stage(kafka)
  // The gate runs every case on Rookery. On Kafka it runs those that consume, which also connect and send.
  const tags = kafka === undefined ? [] : ['long']
  describe('connect', { tags }, () => connectingCases(stage))
  describe('send', { tags }, () => sendingCases(stage))
  describe('transaction', { tags }, () => transactionCases(stage))
  describe('consume', () => consumingCases(stage))
  describe('admin calls', { tags }, () => adminCases(stage))
}
