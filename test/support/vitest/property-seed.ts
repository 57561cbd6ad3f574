// A setup file. fast-check would draw new cases in every run, so a rare old bug could fail an unrelated change.
// The long run sets other seeds.
import * as fc from 'fast-check'
import { firstSeed } from '../seeds.ts'

fc.configureGlobal({ seed: firstSeed })
