/** Extension of the files that worker threads start with: `.ts` in development, `.js` in both builds. */
export const moduleExtension = import.meta.url.endsWith('.ts') ? '.ts' : '.js'

// In development, Node strips types with WebAssembly in each thread. V8 13.6 shares one cache of import wrappers
// between threads, and frees a wrapper when it tiers up. As threads come and go, this can crash the process with the
// failed check `jit_page.has_value()` or SIGSEGV. The flag prevents the tier-up.
if (moduleExtension === '.ts') {
  process.getBuiltinModule('node:v8').setFlagsFromString('--wasm-wrapper-tiering-budget=2147483647')
}
