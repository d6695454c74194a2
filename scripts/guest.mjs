// The part `guest` of .ci/run: runs the package under systemd and in a container, both inside an emulated machine.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root } from './build.mjs'
import { describeFailure, run } from './command.mjs'
import { makeDisk } from './guest-disk.mjs'
import { GuestMachine } from './guest-machine.mjs'
import { functions, steps } from './guest-steps.mjs'
import { Phases } from './phases.mjs'
import { fail, SetUpError } from './set-up-error.mjs'

const showLogs = "journalctl --lines 80 --unit 'carillon*'; podman container exists host && podman logs --tail 40 host"
const work = mkdtempSync(join(tmpdir(), 'carillon-guest-'))
process.on('exit', () => rmSync(work, { recursive: true, force: true, maxRetries: 3 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

try {
  const phases = new Phases()
  const tarball = await phases.run('pack', pack)
  const guest = new GuestMachine(await phases.run('disk', () => makeDisk(work, tarball)))
  await phases.run('boot', () => guest.boot())
  for (const step of steps) await phases.run(step.name, () => take(step, guest))
  await guest.cutPower()
  console.log(`\n${phases}\n\nGuest: all ${steps.length} steps passed`)
} catch (error) {
  fail(error)
}

async function pack() {
  await run('npm', ['pack', '--pack-destination', work], 'The checkout has to build.', { cwd: root })
  return join(work, readdirSync(work)[0])
}

async function take({ name, script, endsWithReset }, guest) {
  console.log(`-- ${name}`)
  const { status, output } = await guest.attempt(functions + script)
  if (status !== 0) throw new SetUpError(describeFailure(script, status, output, (await guest.attempt(showLogs)).output))
  process.stdout.write(output)
  if (!endsWithReset) return
  await guest.cutPower()
  await guest.boot()
}
