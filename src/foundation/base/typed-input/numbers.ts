/** Removes the commas of `49,990`. Other commas stay, because `1,5` may be a decimal or a list. */
export function ungrouped(text: string): string {
  return /^[+-]?[1-9]\d{0,2}(?:,\d{3})+(?:\.\d*)?$/.test(text) ? text.replaceAll(',', '') : text
}

/** Reads `1000` and `1,000`. Undefined for other text. */
export function parseWholeNumber(text: string, maxDigits = 15): number | undefined {
  const digits = ungrouped(text.trim())
  return /^\d+$/.test(digits) && digits.length <= maxDigits ? Number(digits) : undefined
}

/** As seconds since 1970, these are the years from 2001 to 2286. As milliseconds they are in 1970. */
export function isTimeInSeconds(time: number): boolean {
  return time >= 1e9 && time < 1e10
}
