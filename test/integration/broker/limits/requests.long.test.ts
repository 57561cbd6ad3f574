import { costlyRequests, otherCostlyRequests } from './costly-requests.ts'
import { testCostlyInputs } from './withstands.ts'

testCostlyInputs([...costlyRequests(), ...otherCostlyRequests()])
