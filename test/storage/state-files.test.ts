import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { renameStateFiles, stateFile } from '../../storage/directory/state-files.ts'

const names = ['identity', 'cluster', 'runs', 'users', 'record-keys'] as const

function write(directory: string, text: string): void {
  for (const name of names) writeFileSync(stateFile(directory, name), `${name} ${text}`, { mode: 0o600 })
}

function holds(directory: string, text: string): boolean {
  return names.every(name => readFileSync(stateFile(directory, name), 'utf8') === `${name} ${text}`)
}

t.test('state files: the renaming fails at any write, and a host runs before the next attempt → its state counts', async t => {
  const top = t.testdir()
  for (const failing of [...names.map(name => `${name}.state`), 'cluster.json']) {
    const directory = join(top, failing)
    const obstacle = join(directory, `${failing}.new`)
    mkdirSync(obstacle, { recursive: true })
    write(directory, 'first')
    t.throws(() => renameStateFiles(directory))
    t.ok(holds(directory, 'first'), failing)
    write(directory, 'second')
    rmSync(obstacle, { recursive: true })
    renameStateFiles(directory)
    t.ok(holds(directory, 'second'), failing)
    t.equal(statSync(join(directory, 'users.state')).mode & 0o777, 0o600)
  }
})

t.test('state files: a crash left an earlier file, or the notice is formatted or deleted → the renamed ones count', async t => {
  const directory = t.testdir()
  const notice = join(directory, 'cluster.json')
  renameStateFiles(directory)
  write(directory, 'new')
  for (const disturb of [
    () => writeFileSync(join(directory, 'identity.json'), 'old'),
    () => writeFileSync(notice, JSON.stringify(JSON.parse(readFileSync(notice, 'utf8')), undefined, 2)),
    () => rmSync(notice)
  ]) {
    disturb()
    t.ok(holds(directory, 'new'))
    renameStateFiles(directory)
    t.ok(holds(directory, 'new'))
    t.same(
      readdirSync(directory).filter(file => file.endsWith('.json')),
      ['cluster.json']
    )
  }
})
