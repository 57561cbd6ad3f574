/** `host:port`, with the brackets that an IPv6 address needs. */
export function addressText({ host, port }: { readonly host: string; readonly port: number }): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** True for a wildcard address, which can be listened on but not connected to. */
export function isEveryAddress(host: string): boolean {
  return host === '::' || host === '0.0.0.0' || host === ''
}

export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^(?:::ffff:)?127\.[\d.]+$/.test(host)
}
