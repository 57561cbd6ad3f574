/** Extension of the files that worker threads start with: `.ts` in development, `.js` in both builds. */
export const moduleExtension = import.meta.url.endsWith('.ts') ? '.ts' : '.js'
