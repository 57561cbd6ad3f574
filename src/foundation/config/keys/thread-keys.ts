import { custom } from './keys.ts'

const maxDataThreads = 64

/** The broker keys of the data threads. */
export const threadKeys = {
  dataThreads: custom<number | 'auto'>(
    'data.threads',
    {
      default: '1',
      doc: 'The number of event loops that serve connections and partitions; auto follows the cores and memory that the process may use, up to 8. Not measured beyond two cores. Only Rookery has this key',
    },
    `a whole number from 1 to ${maxDataThreads}, or auto`,
    (text) => {
      if (text.toLowerCase() === 'auto') return 'auto'
      const count = /^\+?\d+$/.test(text) ? Number(text) : 0
      return count >= 1 && count <= maxDataThreads ? count : undefined
    },
  ),
}
