/** Keeps secrets out of messages that quote a user's input. */

/** PEM text, or the base64 of a DER structure, of PEM text or of a JKS file. */
const keyMaterial = /-----BEGIN|(?<![A-Za-z0-9+])(?:MI|M[C-H][A-Za-z0-9]CAQ|LS0tLS1|\/u3\+7Q)[A-Za-z0-9+/]{56}/

/** True if the text holds the content of a key or a store. */
export function hasKeyMaterial(text: string): boolean {
  return keyMaterial.test(text)
}

/** Cuts the text off where the content of a key or a store begins. */
export function withoutKeyMaterial(text: string): string {
  const start = text.search(keyMaterial)
  return start < 0 ? text : `${text.slice(0, start)}(hidden PEM or base64 text)`
}

/** Splits `key=value`. For any other text it returns a quotable form without the value, which may be a secret. */
export function splitSetting(text: string): { key: string; value: string } | { malformed: string } {
  const equals = text.indexOf('=')
  const key = text.slice(0, Math.max(equals, 0)).trim()
  if (key !== '' && !/[:\s]/.test(key)) return { key, value: text.slice(equals + 1) }
  return { malformed: withoutKeyMaterial(text.trim()).replace(/^([\w.-]*[^\w.-]).+/s, '$1...') }
}
