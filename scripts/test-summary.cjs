// Prints `N passed, N failed` for vitest's JSON reports. A skipped test counts as failed, and so does a missing report.
// usage: node scripts/test-summary.cjs REPORT...
'use strict'
const { readFileSync } = require('node:fs')
const { relative } = require('node:path')

let passed = 0
let failed = 0

function fail(line) {
  console.error(line)
  failed++
}

/** The start of the first error, and its place in the tests. Often only the end of a CI log is kept. */
function reasonOf([message] = []) {
  if (message === undefined) return ''
  const lines = message.split('\n')
  const isFrame = (line) => /^\s+at /.test(line)
  const text = lines.filter((line) => !isFrame(line)).slice(0, 4)
  const places = lines.filter((line) => isFrame(line) && !line.includes('node_modules')).slice(0, 3)
  return [...text, ...places].map((line) => `\n    ${line.trim().slice(0, 300)}`).join('')
}

function count(report, path) {
  const failedBefore = failed
  for (const file of report.testResults) {
    const name = relative('.', file.name)
    for (const { status, fullName, failureMessages } of file.assertionResults) {
      if (status === 'passed') passed++
      else fail(`${status.toUpperCase()}: ${name} > ${fullName}${reasonOf(failureMessages)}`)
    }
    // The file didn't load, or a hook failed.
    if (file.status === 'failed' && file.assertionResults.every(({ status }) => status === 'passed')) {
      fail(`FAILED: ${name}: ${file.message}`)
    }
  }
  if (failed > failedBefore) return
  if (report.numPassedTests === 0) fail(`FAILED: no test ran for ${path}`)
  else if (!report.success) fail(`FAILED: a worker died, or an error was thrown outside of every test (${path})`)
}

for (const path of process.argv.slice(2)) {
  try {
    count(JSON.parse(readFileSync(path, 'utf8')), path)
  } catch (error) {
    fail(`FAILED: the tests left no report: ${error.message}`)
  }
}
console.log(`${passed} passed, ${failed} failed`)
process.exit(failed > 0 || passed === 0 ? 1 : 0)
