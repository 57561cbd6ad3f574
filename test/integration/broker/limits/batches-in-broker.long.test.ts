import { costlyBatchesInBroker } from './costly-batches.ts'
import { testCostlyInputs } from './withstands.ts'

testCostlyInputs(costlyBatchesInBroker())
