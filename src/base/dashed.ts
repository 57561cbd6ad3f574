/** `describe-configs` for `describeConfigs` */
export function dashed(name: string): string {
  return name.replace(/[A-Z]/g, '-$&').toLowerCase()
}
