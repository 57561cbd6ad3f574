/** Node's HdrHistogram, with three significant digits. The histogram of `telemetry` is cheaper, but too coarse for a benchmark. */
export { createHistogram as createHdrHistogram } from 'node:perf_hooks'
