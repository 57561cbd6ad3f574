import { costlyBatchesInCommands } from './costly-batches.ts'
import { testCostlyInputs } from './withstands.ts'

testCostlyInputs(costlyBatchesInCommands())
