import { enumOf, list, password, string } from './keys.ts'

/** The keys of key stores and trust stores. With a listener's prefix they can change while the broker runs. */
export const storeKeys = {
  sslKeystoreType: string('ssl.keystore.type', {
    default: 'JKS',
    doc: 'PEM, PKCS12 or JKS. The content of the file decides',
  }),
  sslKeystoreLocation: string('ssl.keystore.location', {
    default: null,
    doc: "The file with this node's private key and certificate chain. It is reloaded when it changes",
  }),
  sslKeystorePassword: password('ssl.keystore.password', { default: null, doc: 'The password of a PKCS12 key store' }),
  sslKeystoreKey: password('ssl.keystore.key', {
    default: null,
    doc: 'The private key as PEM text, in place of a file',
  }),
  sslKeystoreCertificateChain: password('ssl.keystore.certificate.chain', {
    default: null,
    doc: 'The certificate chain of ssl.keystore.key, as PEM text',
  }),
  sslKeyPassword: password('ssl.key.password', { default: null, doc: 'The password of an encrypted private key' }),
  sslTruststoreType: string('ssl.truststore.type', {
    default: 'JKS',
    doc: 'PEM, PKCS12 or JKS. The content of the file decides',
  }),
  sslTruststoreLocation: string('ssl.truststore.location', {
    default: null,
    doc: "The file with the trusted certificates. It is reloaded when it changes. Without one, servers are checked against the system's CAs",
  }),
  sslTruststorePassword: password('ssl.truststore.password', {
    default: null,
    doc: 'The password of a PKCS12 trust store',
  }),
  sslTruststoreCertificates: password('ssl.truststore.certificates', {
    default: null,
    doc: 'The trusted certificates as PEM text, in place of a file',
  }),
}

/** The broker keys of TLS. `listener.name.<name>.<key>` overrides each for one listener. */
export const tlsKeys = {
  ...storeKeys,
  sslClientAuth: enumOf('ssl.client.auth', {
    default: 'none',
    oneOf: ['required', 'requested', 'none'],
    doc: "Whether a client must present a trusted certificate (required), may present one (requested), or is not asked (none). For a SASL_SSL listener it applies only with the listener's prefix",
  }),
  sslPrincipalMappingRules: string('ssl.principal.mapping.rules', {
    default: 'DEFAULT',
    doc: 'Rules that map the subject of a client certificate to a user name; the first match applies',
  }),
  sslEndpointIdentificationAlgorithm: enumOf('ssl.endpoint.identification.algorithm', {
    default: 'https',
    oneOf: ['https', 'HTTPS', ''],
    doc: "Checks that a server's certificate names the host that was connected to; empty disables the check",
  }),
  sslEnabledProtocols: list('ssl.enabled.protocols', {
    default: ['TLSv1.2', 'TLSv1.3'],
    oneOf: ['TLSv1.2', 'TLSv1.3', 'TLSv1.1', 'TLSv1'],
    doc: 'The allowed TLS versions. Versions before TLSv1.2 may be listed, but stay off',
  }),
  sslCipherSuites: list('ssl.cipher.suites', {
    default: [],
    repeats: true,
    doc: "The allowed cipher suites by their Java names, the preferred one first; Node's defaults when empty",
  }),
}
