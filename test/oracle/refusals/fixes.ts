/** The faults that the refusals must find. `simulation/simulator/without-fix.ts` makes the edits, which take a fix out. */
import type { Case } from './refusals.ts'

interface Fix {
  readonly edits: readonly { readonly file: string; readonly text: string; readonly without: string }[]
  readonly failing: Case
  readonly failure: RegExp
}

const file = 'src/storage/log/producers/refused-producers.ts'

export const refusalFixes: Readonly<Record<string, Fix>> = {
  'given-up-batch': {
    edits: [{ file, text: 'const isGivenUp = ', without: 'const isGivenUp = false && ' }],
    failing: { client: 'platformatic', refusal: 'too-large', position: 'first' },
    failure: /ms longer than on Kafka/,
  },
  'divided-batch': {
    edits: [{ file, text: 'const isGivenUp = ', without: 'const isGivenUp = true || ' }],
    failing: { client: 'java', refusal: 'too-large', position: 'first' },
    failure: /stored b c next/,
  },
}
