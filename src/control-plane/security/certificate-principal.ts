import type { X509Certificate } from 'node:crypto'
import { type PrincipalRule, shortened } from '../../foundation/config/index.ts'
import { distinguishedNameOf } from './distinguished-name.ts'
import { anonymous, type Principal } from './principal.ts'

/**
 * The user that a verified certificate stands for, or the reason to close its connection. `rules` is undefined on
 * listeners where certificates name no user.
 */
export function certificatePrincipal(
  certificate: X509Certificate | undefined,
  rules: readonly PrincipalRule[] | undefined,
): Principal | { readonly close: string } {
  if (certificate === undefined || rules === undefined) return anonymous
  let subject: string
  try {
    subject = distinguishedNameOf(certificate.raw)
  } catch {
    return { close: "The subject of the client's certificate is not in DER" }
  }
  for (const rule of rules) {
    const name = apply(rule, subject)
    if (name !== undefined) return { type: 'User', name }
  }
  return { close: `No rule of ssl.principal.mapping.rules matches the certificate ${shortened(subject)}` }
}

/** As in Kafka, the pattern must match the whole subject, and then every match of it is replaced. */
function apply(rule: PrincipalRule, subject: string): string | undefined {
  if (rule === 'DEFAULT') return subject
  const { pattern, replacement, letterCase } = rule
  if (!new RegExp(`^(?:${pattern.source})$`, pattern.flags).test(subject)) return undefined
  const name = subject.replace(pattern, replacement)
  if (letterCase === undefined) return name
  return letterCase === 'L' ? name.toLowerCase() : name.toUpperCase()
}
