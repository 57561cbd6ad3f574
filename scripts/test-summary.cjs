// Prints the slowest files of vitest's JSON reports, and then `N passed, N failed`. A missing report counts as failed. So
// does a skipped test, unless it has the tag `long`.
// usage: node scripts/test-summary.cjs REPORT...
'use strict'
const { readFileSync } = require('node:fs')
const { relative } = require('node:path')

const firstLineCount = 4
const lastLineCount = 20

let passed = 0
const failures = []
const durations = []

/**
 * The start and the end of the first error, and its place in the tests. Often only the end of a CI log is kept.
 * An error that holds a program's output has the reason near its end.
 */
function reasonOf([message] = []) {
  if (message === undefined) return ''
  const lines = message.split('\n')
  const isFrame = (line) => /^\s+at /.test(line)
  const text = lines.filter((line) => !isFrame(line) && line.trim() !== '')
  const omittedCount = text.length - firstLineCount - lastLineCount
  if (omittedCount > 1) text.splice(firstLineCount, omittedCount, `(${omittedCount} more lines)`)
  const places = lines.filter((line) => isFrame(line) && !line.includes('node_modules')).slice(0, 3)
  return [...text, ...places].map((line) => `\n    ${line.trim().slice(0, 300)}`).join('')
}

function count(report, path) {
  const failedBefore = failures.length
  for (const file of report.testResults) {
    const name = relative('.', file.name)
    durations.push({ name, seconds: (file.endTime - file.startTime) / 1000 })
    const tests = file.assertionResults.filter(({ status, tags }) => status !== 'skipped' || !tags.includes('long'))
    for (const { status, fullName, failureMessages } of tests) {
      if (status === 'passed') passed++
      else failures.push(`${status.toUpperCase()}: ${name} > ${fullName}${reasonOf(failureMessages)}`)
    }
    // The file didn't load, or a hook failed.
    if (file.status === 'failed' && tests.every(({ status }) => status === 'passed')) {
      failures.push(`FAILED: ${name}: ${file.message}`)
    }
  }
  if (failures.length > failedBefore) return
  if (report.numPassedTests === 0) failures.push(`FAILED: no test ran for ${path}`)
  else if (!report.success)
    failures.push(`FAILED: a worker died, or an error was thrown outside of every test (${path})`)
}

for (const path of process.argv.slice(2)) {
  try {
    count(JSON.parse(readFileSync(path, 'utf8')), path)
  } catch (error) {
    failures.push(`FAILED: the tests left no report: ${error.message}`)
  }
}
console.log('Slowest files:')
for (const { name, seconds } of durations.sort((a, b) => b.seconds - a.seconds).slice(0, 20)) {
  console.log(`${seconds.toFixed(0).padStart(5)} s  ${name}`)
}
for (const line of failures) console.error(line)
console.log(`${passed} passed, ${failures.length} failed`)
process.exit(failures.length > 0 || passed === 0 ? 1 : 0)
