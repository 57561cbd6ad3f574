/** The entry of the WebAssembly module, in AssemblyScript. `npm run kernels` compiles it into module.ts. */
export { inputAt, inputBytes, lz4At, resultAt } from './layout'
export { crc32c, makeTables } from './crc32c'
export { checkBatches } from './batches'
export { decodeLz4 } from './lz4'
export { walkRecords } from './records'
