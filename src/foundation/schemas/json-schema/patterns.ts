import { createRequire } from 'node:module'
import type { RE2JS } from 're2js'
import type { Budget } from '../limits.ts'
import { invalidSchema, shown } from '../refusal.ts'

const load = createRequire(import.meta.url)

/** Compiling a pattern cannot be interrupted, and a repetition such as `{1000}` multiplies its size. */
const maxPatternSize = 20_000

/** Runs ECMAScript's patterns on RE2, in linear time. */
export class Patterns {
  /** Set once a pattern could not be run. */
  hasSkipped = false
  readonly #budget: Budget
  readonly #mayBacktrack: boolean
  readonly #compiled = new Map<string, RE2JS | undefined>()

  /** With `mayBacktrack`, JavaScript's own engine runs what RE2 cannot. The caller must then limit the time. */
  constructor(budget: Budget, mayBacktrack = false) {
    this.#budget = budget
    this.#mayBacktrack = mayBacktrack
  }

  /** Undefined if the pattern needs backtracking, for example because it looks ahead. */
  matches(pattern: string, text: string): boolean | undefined {
    if (!this.#compiled.has(pattern)) this.#compiled.set(pattern, this.#compile(pattern))
    const compiled = this.#compiled.get(pattern)
    if (compiled !== undefined) {
      this.#budget.spend(1 + Math.floor((compiled.programSize() * text.length) / 32))
      return compiled.matcher(text).find()
    }
    if (this.#mayBacktrack) return nativePattern(pattern).test(text)
    this.hasSkipped = true
    return undefined
  }

  #compile(pattern: string): RE2JS | undefined {
    const counts = [...pattern.matchAll(/\{(\d+),?(\d*)\}/g)].map(([, least, most]) => Number(most || least))
    // Without a repeated group, a count applies to one character.
    const size = /\)\{\d/.test(pattern)
      ? pattern.length *
        Math.min(
          1000,
          counts.reduce((product, count) => product * Math.max(count, 1), 1),
        )
      : counts.reduce((sum, count) => sum + count, pattern.length)
    if (size > maxPatternSize || misread.test(pattern)) return undefined
    this.#budget.spend(200 + 5 * size)
    const { RE2JS, RE2JSException } = load('re2js') as typeof import('re2js')
    try {
      return RE2JS.compile(RE2JS.translateRegExp(withEcmaClasses(pattern)))
    } catch (error) {
      if (error instanceof RE2JSException) return undefined
      throw error
    }
  }
}

/** Back-references, surrogates, `[]` and `[^]`. RE2 may compile these, but with another meaning. */
const misread = /(?<!\\)(?:\\\\)*(?:\\[1-9k]|\\u[dD][89abAB]|\[\^?\])/

// Each list begins and ends with a class, so that a hyphen beside it makes no range.
const spaces = '\\s\v\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000\ufeff\\s'
const nonSpaces =
  '\\d\0-\b\x0e-\x1f!-\x9f\xa1-\u167f\u1681-\u1fff\u200b-\u2027\u202a-\u202e\u2030-\u205e\u2060-\u2fff\u3001-\ufefe\uff00-\u{10ffff}\\d'
const insideClass: Readonly<Record<string, string>> = { '\\s': spaces, '\\S': nonSpaces, '\\b': '\b' }
const outsideClass: Readonly<Record<string, string>> = {
  '\\s': `[${spaces}]`,
  '\\S': `[${nonSpaces}]`,
  '.': '[^\n\r\u2028\u2029]',
}

/** RE2 knows only ASCII's spaces, and only one line end. */
function withEcmaClasses(pattern: string): string {
  const hasDotAllFlag = /\(\?[a-z]*s/.test(pattern)
  let isInClass = false
  return pattern.replace(/\\.|[.[\]]/gs, (token) => {
    if (token === '[' || token === ']') isInClass = token === '['
    if (token === '.' && hasDotAllFlag) return token
    return (isInClass ? insideClass : outsideClass)[token] ?? token
  })
}

/** Unicode mode refuses needless escapes such as `\_`, which many patterns have. */
function nativePattern(pattern: string, flags = 'u'): RegExp {
  try {
    return new RegExp(pattern, flags)
  } catch {
    if (flags !== '') return nativePattern(pattern, '')
    throw invalidSchema(`The pattern ${shown(pattern)} cannot be checked: expected a regular expression of ECMAScript`)
  }
}
