// test: own process
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import fs, { cpSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import t, { type Test } from 'tap'
import { until } from '../../bench/targets/waiting.ts'
import { DirectoryLock } from '../../storage/directory/directory-lock.ts'

/** The type of file system that this process sees, whatever the checkout is on. */
const [ext4, fuse] = [0xef53, 0x6573_5546]
const fileSystem = { type: ext4 }
Object.assign(fs, { statfsSync: () => fileSystem })
syncBuiltinESMExports()
t.beforeEach(() => void (fileSystem.type = ext4))

const lockModule = new URL('../../storage/directory/directory-lock.js', import.meta.url).href
const program = `
  import { DirectoryLock } from '${lockModule}'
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
  t.throws(() => DirectoryLock.take(directory), /is in use by the current process/)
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

/** A touch at this time stays recent, however long the test takes. */
const tomorrow = new Date(Date.now() + 86_400_000)

for (const [name, type] of Object.entries({ ext4, fuse }))
  void t.test(`directory lock, ${name}: the kernel grants it twice → refused until the holder ends; a copy opens`, async t => {
    fileSystem.type = type
    const folder = t.testdir()
    const [directory, copy] = [join(folder, 'data'), join(folder, 'copy')]
    const holder = await starter(t)
    await holder.take(directory)
    holder.child.kill('SIGSTOP')
    rmSync(join(directory, 'lock.held'))
    utimesSync(join(directory, 'lock'), 0, 0)
    t.throws(() => DirectoryLock.take(directory), new RegExp(`in use by process ${holder.child.pid}:`))
    cpSync(directory, copy, { recursive: true, preserveTimestamps: true })
    t.doesNotThrow(() => DirectoryLock.take(copy).release())
    await holder.kill()
    utimesSync(join(directory, 'lock'), tomorrow, tomorrow)
    t.doesNotThrow(() => DirectoryLock.take(directory).release())
  })

void t.test('directory lock, fuse: a holder in another container, mount or release → refused until it is silent', async t => {
  fileSystem.type = fuse
  const directory = t.testdir()
  const path = join(directory, 'lock')
  const lock = DirectoryLock.take(directory)
  const own = JSON.parse(readFileSync(path, 'utf8')) as object
  lock.release()
  const earlier = { directory: undefined, lockedFile: undefined, thread: undefined }
  for (const other of [{ namespace: 'other' }, { directory: '1:2' }, earlier]) {
    writeFileSync(path, JSON.stringify({ ...own, ...other }))
    utimesSync(path, tomorrow, tomorrow)
    t.throws(() => DirectoryLock.take(directory), /is in use by/)
    utimesSync(path, 0, 0)
    t.doesNotThrow(() => DirectoryLock.take(directory).release())
  }
})

void t.test('directory lock, fuse: a worker ends without a release, and its process goes on → taken over', async t => {
  fileSystem.type = fuse
  const directory = t.testdir()
  const text = `import('${lockModule}').then(({ DirectoryLock }) => DirectoryLock.take(${JSON.stringify(directory)}))`
  await once(new Worker(text, { eval: true }), 'exit')
  const { thread } = JSON.parse(readFileSync(join(directory, 'lock'), 'utf8')) as { thread: string }
  await until('the kernel has removed the thread', () => thread === '' || !fs.existsSync(`/proc/${thread}`), 60_000)
  t.doesNotThrow(() => DirectoryLock.take(directory).release())
})
