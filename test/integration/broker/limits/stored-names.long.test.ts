import { costlyStoredNames } from './costly-stored-names.ts'
import { testCostlyInputs } from './withstands.ts'

testCostlyInputs(costlyStoredNames())
