// Starts the program of an npm script: `node scripts/launch.cjs FILE ARGUMENT...`. It first installs what the clone lacks.
//
// The programs are TypeScript for the Node that the project installs, which npm puts first on PATH. So the program usually runs in
// this process. In a fresh clone, this file runs on the machine's own Node, and the program then needs a second process.
'use strict'
const { spawn } = require('node:child_process')
const { existsSync, realpathSync } = require('node:fs')
const { join, resolve } = require('node:path')
const { optionalDependencies } = require('./node/package.json')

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
  // A terminal sends SIGINT and SIGHUP to the program as well, and a second Ctrl-C would end the program's orderly stop.
  const isAtTerminal = [0, 1, 2].some(require('node:tty').isatty)
  for (const signal of ['SIGINT', 'SIGHUP', 'SIGTERM'])
    process.on(signal, () => (signal === 'SIGTERM' || !isAtTerminal) && child.kill(signal))
  child.on('exit', (code, signal) =>
    process.exit(code === null ? 128 + require('node:os').constants.signals[signal] : code),
  )
}
