// Gets a current nats-server for .ci/run. Apt works on a state of its own, so this needs no root and installs nothing.
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './build.mjs'
import { attempt, run } from './command.mjs'
import { SetUpError } from './set-up-error.mjs'

const suite = 'forky'
const advice = `This step needs Debian's apt and its suite ${suite}. Or set CURRENT_NATS_SERVER to the path of a current nats-server.`

/**
 * @returns the path of the program
 * @throws {SetUpError} if it cannot be fetched, or does not run here
 */
export async function currentNatsServer() {
  const program = process.env.CURRENT_NATS_SERVER || (await fetchInto(join(root, '.setup', 'current-nats')))
  console.log((await run(program, ['--version'], advice)).trim())
  return program
}

async function fetchInto(folder) {
  mkdirSync(folder, { recursive: true })
  const work = mkdtempSync(join(folder, 'apt-'))
  try {
    for (const name of ['parts', 'lists/partial', 'cache']) mkdirSync(join(work, name), { recursive: true })
    writeFileSync(join(work, 'status'), '')
    writeFileSync(join(work, 'sources.list'), await debianSource(suite, advice))
    const options = [
      `Dir::Etc::SourceList=${work}/sources.list`,
      `Dir::Etc::SourceParts=${work}/parts`,
      `Dir::State::Lists=${work}/lists`,
      `Dir::State::status=${work}/status`,
      `Dir::Cache=${work}/cache`,
      'Acquire::Retries=3'
    ].flatMap(option => ['-o', option])
    await run('apt-get', [...options, 'update', '--error-on=any'], advice)
    await run('apt-get', [...options, 'download', 'nats-server'], advice, { cwd: work })
    await run('dpkg-deb', ['--extract', readdirSync(work).find(name => name.endsWith('.deb')), 'files'], advice, { cwd: work })
    const unpacked = readdirSync(join(work, 'files'), { recursive: true }).find(name => name.endsWith('bin/nats-server'))
    const program = join(folder, 'nats-server')
    renameSync(join(work, 'files', unpacked), program)
    return program
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** A line for apt's sources: the suite, with the address and the keyring that this system uses for Debian. */
export async function debianSource(suiteName, ifMissing) {
  const targets = await attempt('apt-get', ['indextargets', '--format', '$(REPO_URI)', 'Label: Debian'])
  const address = /^[a-z+]+:\/\S+$/m.exec(targets.output)?.[0]
  const files = await attempt('dpkg-query', ['--listfiles', 'debian-archive-keyring'])
  const keyring = /^\/.*\/debian-archive-keyring\.(gpg|pgp)$/m.exec(files.output)?.[0]
  if (address === undefined || keyring === undefined) throw new SetUpError(`Apt has no source for Debian here.\n${ifMissing}`)
  return `deb [signed-by=${keyring} target=Packages] ${address} ${suiteName} main\n`
}
