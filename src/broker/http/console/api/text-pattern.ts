// The page imports this file too, so it must need nothing of Node.

/** Longer texts are found by their start. A regular expression has a maximum size. */
const maxCharacters = 200

/** Finds `text` in any letter case. The match is the pattern's only group. */
export function textPattern(text: string): RegExp {
  const start = Array.from(text).slice(0, maxCharacters).join('')
  return new RegExp(`(${start.replace(/[$()*+./?[\\\]^{|}]/g, '\\$&')})`, 'iu')
}
