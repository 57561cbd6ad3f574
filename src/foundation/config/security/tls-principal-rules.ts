import { messageOf } from '../../base/index.ts'
import { shortened } from '../config-error.ts'

/** One rule of `ssl.principal.mapping.rules` (KIP-371). */
export type PrincipalRule =
  | 'DEFAULT'
  | {
      /** Has the flag g. */
      readonly pattern: RegExp
      /** In the syntax of `String.replace`. */
      readonly replacement: string
      readonly letterCase: 'L' | 'U' | undefined
    }

/** Returns the rules, or what is wrong with them. Kafka skips a malformed rule, which silently changes user names. */
export function parsePrincipalRules(text: string): readonly PrincipalRule[] | string {
  const rules: PrincipalRule[] = []
  for (let rest = text.replace(/^[\s,]+/, ''); rest !== '';) {
    const found = /^(?:DEFAULT\s*|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU])?[^,]*)(?:,[\s,]*|$)/.exec(rest)
    if (found === null) return `cannot read ${shortened(rest)}; expected DEFAULT and RULE:pattern/replacement/[LU]`
    const [whole, pattern, replacement = '', letterCase] = found
    try {
      rules.push(
        pattern === undefined
          ? 'DEFAULT'
          : {
              pattern: patternOf(pattern),
              replacement: replacementOf(replacement),
              letterCase: letterCase as 'L' | 'U' | undefined,
            },
      )
    } catch (error) {
      return `rule ${rules.length + 1} cannot be used: ${shortened(messageOf(error))}`
    }
    rest = rest.slice(whole.length)
  }
  return rules.length > 0 ? rules : 'expected at least one rule, such as DEFAULT'
}

/** Compiles a Java pattern. Throws for syntax that JavaScript would read differently. */
function patternOf(java: string): RegExp {
  const caseless = java.replace(/^(\^?)\(\?i\)/, '$1')
  const source = caseless.replace(/\\Q(.*?)(?:\\E|$)|\\(.)/g, (whole, quoted?: string, letter: string = '') => {
    if (quoted !== undefined) return quoted.replace(/\W/g, '\\$&')
    if (letter === 'A') return '^'
    if (letter === 'z' || letter === 'Z') return '$'
    if (/[A-Za-z]/.test(letter) && !'bBdDsSwWfnrtxuk'.includes(letter)) throw new Error(`${whole} is not supported`)
    return whole
  })
  if (/\[[^\]]*(\[|&&)/.test(source.replace(/\\./g, '_'))) throw new Error('nested character classes are not supported')
  return new RegExp(source, caseless === java ? 'g' : 'gi')
}

function replacementOf(java: string): string {
  return java.replace(/\\(.)|\$\{(\w+)\}|\$0(?!\d)/g, (_whole, escaped?: string, group?: string) => {
    if (escaped !== undefined) return escaped === '$' ? '$$' : escaped
    return group === undefined ? '$&' : `$<${group}>`
  })
}
