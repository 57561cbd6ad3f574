/** Adds the browser's time zone to a time that has none. The node would assume its own. */
export function zoned(position: string): string {
  const text = position.trim()
  if (!/^\d{4}-\d\d-\d\d/.test(text)) return text
  const time = new Date(text.length === 10 ? `${text}T00:00` : text.replace(' ', 'T'))
  return Number.isNaN(time.getTime()) ? text : time.toISOString()
}

export const positionHint = 'Offset, 15m, 2026-01-31 12:00'
