// The page imports this file too, so it must need nothing of Node.
//
// People search for what the screen shows, and that is not what is stored: JSON is shown with blanks around its punctuation,
// and a column shows `ü` for `\u00fc`. So a pattern leaves room for blanks there, and takes a character or its escape.
import { hasFields } from './json-fields.ts'

/** A regular expression has a maximum size. */
const maxCharacters = 200
/** Each escape costs a call on the broker's event loop. No column shows a part of a longer value. */
const maxUnescapedLength = 1024 * 1024
const escaped: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }
const punctuation = /[{}[\],:]/

/** Patterns that all match a text that contains `text`, in any letter case, less the `…` of a text that is shown cut. Each match is its pattern's only group. */
export function textPatterns(text: string): RegExp[] {
  const units = (text.replace(/^\s*…|…\s*$/g, '').trim() || text).match(/(?:\\u[\da-f]{4})|\s+|./gisu) ?? []
  const characters = Array.from(
    units.map((unit) => (/^\\u./i.test(unit) ? unescaped(unit) : /^\s/.test(unit) ? ' ' : unit)).join(''),
  )
  const patterns: RegExp[] = []
  for (let start = 0; start < characters.length; start += maxCharacters) {
    const part = characters.slice(start, start + maxCharacters).join('')
    // A blank at a cut may stand beside punctuation in the other part, and so be missing from the stored text.
    patterns.push(new RegExp(`(${sourceOf(Array.from(characters.length > 1 ? part.trim() : part))})`, 'iu'))
  }
  return patterns
}

/** Finds the start of `text`, to mark it. */
export function textPattern(text: string): RegExp {
  return textPatterns(text.slice(0, 6 * maxCharacters))[0]!
}

/**
 * The forms of a stored text to search. Apart from itself, they are the text as the list shows it, and the content of its JSON
 * strings as a column shows that. Both lose their `\u` codes, as a searched text does.
 */
export function searchedForms(stored: string): string[] {
  if (stored.length > maxUnescapedLength || !stored.includes('\\')) return [stored]
  const content = stored.replace(/\\(["\\/bfnrt])/g, (_all, letter: string) => escaped[letter] ?? letter)
  return [...new Set([stored, withoutCodes(stored), withoutCodes(content)])]
}

/** Keys that look the same in the list have the same form. It loses blanks around a text and between the tokens of JSON. */
export function keyFormOf(key: string): string {
  const compact = hasFields(key) ? key.replace(/("(?:[^"\\]|\\.)*"?)|\s+/g, '$1') : key
  return withoutCodes(compact).replace(/\s+/g, ' ').trim()
}

function withoutCodes(text: string): string {
  return text.replace(/\\u[\da-f]{4}/gi, unescaped)
}

function unescaped(unit: string): string {
  return String.fromCharCode(Number.parseInt(unit.slice(2), 16))
}

function sourceOf(characters: readonly string[]): string {
  const isPunctuation = (index: number) => punctuation.test(characters[index] ?? '')
  const parts = characters.map((character, index) => {
    const previous = characters[index - 1]
    // A repeat at the start, or two in a row, would take quadratic time in a long run of blanks.
    const mayRepeat = previous !== undefined && previous !== ' '
    if (character !== ' ') {
      return (mayRepeat && (isPunctuation(index) || isPunctuation(index - 1)) ? '\\s*' : '') + formsOf(character)
    }
    if (!mayRepeat) return previous === undefined ? '\\s' : ''
    return isPunctuation(index - 1) || isPunctuation(index + 1) ? '\\s*' : '\\s+'
  })
  return parts.join('')
}

/** The character, and the ways in which JSON may write it. */
function formsOf(character: string): string {
  if (/^[a-z\d]$/i.test(character)) return character
  const plain = `\\u{${character.codePointAt(0)!.toString(16)}}`
  const escapes = [...new Set([character.toLowerCase(), character.toUpperCase()])].map((each) =>
    each.replace(/./gs, (unit) => `\\\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  )
  return `(?:${[plain, ...escapes, ...('"/\\'.includes(character) ? [`\\\\${plain}`] : [])].join('|')})`
}
