import type { SelfSigned } from '../certificates/self-signed.ts'
import type { readTls } from './tls.ts'
import type { acceptTls } from './tls-handshakes.ts'

export type AcceptTls = typeof acceptTls

/** `readTls`, imported on first use: a node without TLS starts faster without it. */
export const loadTlsIdentity: typeof readTls = async (config, surroundings) => {
  const tls = await import('./tls.ts')
  return await tls.readTls(config, surroundings)
}

/** `acceptTls`, imported on first use. */
export async function loadAcceptTls(): Promise<AcceptTls> {
  return (await import('./tls-handshakes.ts')).acceptTls
}

/** `issueSelfSigned`, imported on first use. */
export async function selfSignedCertificate(hosts: readonly string[]): Promise<SelfSigned> {
  return (await import('../certificates/self-signed.ts')).issueSelfSigned(hosts)
}

/** `handshakeProblem`, imported on first use. */
export async function certificateProblem(keyAndChain: string, trusted: string): Promise<string | undefined> {
  return await (await import('../certificates/certificate-check.ts')).handshakeProblem(keyAndChain, trusted)
}
