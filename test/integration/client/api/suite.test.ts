import { clientSuite } from '../../../conformance/client/suite.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'

describeWithPeer('openssl', 'rookery/client on Rookery', () => clientSuite())
