/** False on Bun and Deno. */
export const isNode = process.versions.bun === undefined && process.versions.deno === undefined
