// Starts the program of an npm script: `node scripts/launch.cjs FILE ARGUMENT...`. It first installs what the clone lacks.
//
// The programs are TypeScript for the Node that the project installs, which npm puts first on PATH. So the program usually runs in
// this process. In a fresh clone, this file runs on the machine's own Node, and the program then needs a second process.
'use strict'
const { spawn } = require('node:child_process')
const { existsSync, realpathSync } = require('node:fs')
const { join, resolve } = require('node:path')
const { optionalDependencies } = require('./node24/package.json')

require('./ensure-installed.cjs')

const [file, ...args] = process.argv.slice(2)
const binary = join('bin', process.platform === 'win32' ? 'node.exe' : 'node')
// Undefined on a platform for which npm has no Node.
const ownNode = Object.keys(optionalDependencies)
  .map((name) => join(__dirname, '../node_modules', name, binary))
  .find(existsSync)

if (ownNode === undefined || realpathSync(ownNode) === realpathSync(process.execPath)) {
  process.argv.splice(1, 2, resolve(file))
  require('node:module').runMain()
} else {
  const child = spawn(ownNode, [file, ...args], { stdio: 'inherit' })
  // A terminal sends these two to the program as well, and a second Ctrl-C would end the program's orderly stop.
  for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => {})
  process.on('SIGTERM', () => child.kill('SIGTERM'))
  child.on('exit', (code) => process.exit(code === null ? 1 : code))
}
