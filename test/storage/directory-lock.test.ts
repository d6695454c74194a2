import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { DirectoryLock } from '../../storage/directory/directory-lock.ts'

const program = `
  import { DirectoryLock } from '${new URL('../../storage/directory/directory-lock.js', import.meta.url).href}'
  process.on('message', directory => {
    try {
      process.send(DirectoryLock.take(directory).isHeldByKernel)
    } catch (error) {
      process.send(error.message)
    }
  })
  process.send('ready')`

async function starter(t: Test) {
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  const ended = once(child, 'exit')
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await ended
  }
  t.teardown(kill)
  await once(child, 'message')
  const take = async (directory: string): Promise<unknown> => {
    child.send(directory)
    return (await once(child, 'message'))[0]
  }
  return { child, take, kill }
}

void t.test('directory lock: its holder is paused for long in another container → refused; killed → taken at once', async t => {
  const folder = t.testdir()
  const directory = join(folder, 'long'.repeat(50))
  const holder = await starter(t)
  t.equal(await holder.take(directory), true)
  holder.child.kill('SIGSTOP')
  const path = join(directory, 'lock')
  writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), namespace: 'other' }))
  utimesSync(path, 0, 0)
  t.throws(() => DirectoryLock.take(directory), /in use by process \d+ of another container/)
  cpSync(directory, join(folder, 'copy'), { recursive: true })
  t.doesNotThrow(() => DirectoryLock.take(join(folder, 'copy')).release(), 'a copy is not locked')
  await holder.kill()
  utimesSync(path, new Date(), new Date())
  t.doesNotThrow(() => DirectoryLock.take(directory).release())
})

void t.test('directory lock: several start at once, and each winner is killed → one winner each time', async t => {
  const directory = t.testdir()
  const starters = await Promise.all([1, 2, 3, 4].map(() => starter(t)))
  while (starters.length > 1) {
    const answers = await Promise.all(starters.map(({ take }) => take(directory)))
    t.equal(answers.filter(answer => answer === true).length, 1)
    await starters.splice(answers.indexOf(true), 1)[0]!.kill()
  }
})

void t.test("directory lock: a holder without the kernel's lock is alive → refused; it is dead → taken over", async t => {
  const directory = t.testdir()
  const lock = DirectoryLock.take(directory)
  t.throws(() => DirectoryLock.take(directory), /is in use by this very process/)
  const path = join(directory, 'lock')
  const own = { ...(JSON.parse(readFileSync(path, 'utf8')) as object), isHeldByKernel: undefined }
  lock.release()
  for (const alive of [own, { ...own, namespace: 'other' }, { ...own, boot: 'other', isHeldByKernel: true }]) {
    writeFileSync(path, JSON.stringify(alive))
    t.throws(() => DirectoryLock.take(directory), /is in use by/)
  }
  for (const dead of [JSON.stringify({ ...own, pid: 4_000_000 }), JSON.stringify({ ...own, started: '1' }), 'nonsense', '']) {
    writeFileSync(path, dead)
    t.doesNotThrow(() => DirectoryLock.take(directory).release())
  }
})
