/** `describe-configs` for `describeConfigs` */
export function dashed(name: string): string {
  return name.replace(/[A-Z]/g, '-$&').toLowerCase()
}

/** `1 record`, `3 records` */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`
}

/** `1`, `1 and 2`, `1, 2 and 3` */
export function listText(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join('') : `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`
}

/** `a-0, a-1, a-2 and 7 more` */
export function someOf(names: readonly string[]): string {
  return names.length > 4 ? `${names.slice(0, 3).join(', ')} and ${names.length - 3} more` : listText(names)
}

/** With or without padding; not the variant for URLs. */
export function isBase64(text: string): boolean {
  if (!/^[A-Za-z0-9+/]*={0,2}$/.test(text)) return false
  const digits = text.replace(/=+$/, '').length
  return digits % 4 !== 1 && (text.length === digits || text.length % 4 === 0)
}

/** `1.5 MiB` */
export function sizeText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let unit = 0
  let size = bytes
  for (; size >= 1024 && unit < units.length - 1; unit++) size /= 1024
  return `${unit === 0 ? size : size.toFixed(1)} ${units[unit]}`
}

/** Reads a boolean setting. Brokers store its text as it was given, such as `True`. */
export function isTrue(text: string | null | undefined): boolean {
  return text?.trim().toLowerCase() === 'true'
}
