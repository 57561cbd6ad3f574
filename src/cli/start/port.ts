import { ConfigError, type ParsedConfig } from '../../foundation/config/index.ts'

/** The overrides that `--port` stands for. Throws `ConfigError` unless the node has one listener for clients. */
export function portOverrides({ listeners, values }: ParsedConfig, port: number): string[] {
  const [listener] = listeners
  if (listener === undefined || listeners.length > 1) {
    const message = `--port ${port} needs exactly one client listener, but listeners=${values.listeners.join(',')} has ${listeners.length}: set the ports in listeners instead`
    throw new ConfigError([{ key: 'listeners', message }])
  }
  // An advertised port that differs from the bound one belongs to a port mapping, and stays.
  const isMoved = (text: string) =>
    text.toUpperCase().startsWith(`${listener.name}://`) && text.endsWith(`:${listener.port}`)
  const moved = (texts: readonly string[]) =>
    texts.map((text) => (isMoved(text) ? text.replace(/\d+$/, `${port}`) : text)).join(',')
  const overrides = [`listeners=${moved(values.listeners)}`]
  if (values.advertisedListeners !== null) overrides.push(`advertised.listeners=${moved(values.advertisedListeners)}`)
  return overrides
}
