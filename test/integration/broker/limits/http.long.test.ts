import { costlyHttp } from './costly-http.ts'
import { testCostlyInputs } from './withstands.ts'

testCostlyInputs(costlyHttp())
