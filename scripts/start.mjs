// npm start: sets up what is missing, then runs the local cluster (`carillon dev`). It runs in this process, so that signals,
// exit status and terminal work as usual.
import './node-version.mjs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './build.mjs'
import { fail } from './set-up-error.mjs'
import { setUp } from './setup.mjs'

// npm forwards SIGTERM only to its shell, so stop when the shell exits. Later, `carillon dev` watches for this itself.
const parent = process.ppid
const endWithParent = () => process.ppid !== parent && process.kill(process.pid, 'SIGTERM')
const watch = setInterval(endWithParent, 250)
try {
  process.env.CARILLON_NATS_SERVER = await setUp('once')
} catch (error) {
  fail(error)
}
clearInterval(watch)
endWithParent()
const command = join(root, 'build', 'deploy', 'carillon.js')
process.argv = [process.execPath, command, 'dev', ...process.argv.slice(2)]
await import(pathToFileURL(command).href)
