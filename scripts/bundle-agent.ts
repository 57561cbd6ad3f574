// Prints the agent of `rookery deploy`. The command calls this when it runs from a checkout.
import { build } from 'rolldown'
import { deployAgent } from '../rolldown.config.ts'

const { output } = await build({ ...deployAgent, write: false })
process.stdout.write(output[0].code)
