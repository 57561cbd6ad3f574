/**
 * slices: the name and the footer of a slice, which is an object with whole batches of one partition. Tiered storage and
 * backups share them. This face loads nothing else of `tiered/`.
 *
 *     <root>/<topic id>/<partition>/<generation>/<first offset>-<end offset>-<leader epoch>-<max timestamp>.slice
 */
export { decodeFooter, encodeFooter, type Footer, footerBytes, maxSliceBytes } from './footer.ts'
export { padded, type SliceName, sliceKey, sliceNameOf } from './names.ts'
