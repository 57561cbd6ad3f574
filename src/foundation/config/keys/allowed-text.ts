import type { AnyKey } from './keys.ts'

type Units = readonly (readonly [name: RegExp, factor: number])[]

const timeUnits: Units = [
  [/^ms$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hours?)$/, 3_600_000],
  [/^(?:d|days?)$/, 86_400_000],
  [/^(?:w|weeks?)$/, 604_800_000],
]
const sizeUnits: Units = [
  [/^(?:b|bytes)$/, 1],
  [/^ki?b?$/, 2 ** 10],
  [/^mi?b?$/, 2 ** 20],
  [/^gi?b?$/, 2 ** 30],
  [/^ti?b?$/, 2 ** 40],
]

/** Says what a key allows instead of the refused `text`. For a value with a unit, such as `7d`, it adds the number to write. */
export function allowedText(key: AnyKey, text: string): string {
  const [, amount, unit = ''] = /^(\d{1,15}(?:\.\d{1,6})?) ?([a-z]+)$/.exec(text.trim().toLowerCase()) ?? []
  const keyUnit = /\.(ms|seconds|minutes|hours|bytes)\b/.exec(key.name)?.[1] ?? ''
  const units = keyUnit === 'bytes' ? sizeUnits : timeUnits
  const factorOf = (name: string) => units.find(([pattern]) => pattern.test(name))?.[1] ?? Number.NaN
  const number = (Number(amount) * factorOf(unit)) / factorOf(keyUnit)
  const isUsable = Number.isSafeInteger(number) && key.parse(String(number)) !== undefined
  return `expected ${key.allowed}${isUsable ? `; for ${text.trim()} write ${number}` : ''}`
}
