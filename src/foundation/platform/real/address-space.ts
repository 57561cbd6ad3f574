/** V8 reserves up to this much address space for each WebAssembly memory, however small the memory is. */
const reservationBytes = 10 * 2 ** 30
/** Node's `fetch` needs one, and the application or a codec may need another. */
const spareReservations = 2

/** False if one more WebAssembly memory would leave too little of `ulimit -v`. Code that can do without one asks first. */
export function hasRoomForWasmMemory(): boolean {
  // Deno would ask its user for the permission.
  if (process.platform !== 'linux' || 'Deno' in globalThis) return true
  try {
    const read = (name: string) => process.getBuiltinModule('node:fs').readFileSync(`/proc/self/${name}`, 'utf8')
    const limit = /^Max address space +(\d+)/m.exec(read('limits'))?.[1]
    if (limit === undefined) return true
    const usedBytes = 1024 * Number(/^VmSize:\s*(\d+)/m.exec(read('status'))?.[1] ?? 0)
    return Number(limit) - usedBytes >= (1 + spareReservations) * reservationBytes
  } catch {
    return true // a sandbox without /proc
  }
}
