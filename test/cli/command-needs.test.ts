// test: gate
import t from 'tap'
import { needOf } from '../../cli/connection/command-needs.ts'
import { wholeProgram } from '../../cli/command-line.ts'
import { allCommands } from '../../cli/commands.ts'
import { accessOf, fullAccess } from '../../model/access/access.ts'
import type { Need } from '../../model/access/need.ts'
import { isAllowed, people, type Person } from '../api/people.ts'
import { MemoryHosts } from '../api/memory-hosts.ts'
import { AskedCluster } from './asked-cluster.ts'
import { stopHosts } from './test-cluster.ts'
import { chunksOf, run, TestTerminal } from './test-terminal.ts'

t.afterEach(stopHosts)

const clusterCommands = allCommands.filter(({ needs }) => needs !== undefined)
const inBucket = ['-b', 'mine']

/** A call of each command, without its name. */
const examples: Readonly<Record<string, readonly string[]>> = {
  get: ['eu-1', ...inBucket],
  put: ['eu-1', '1', ...inBucket],
  set: ['eu-1', '1', ...inBucket],
  touch: ['eu-1', '5', ...inBucket],
  increment: ['eu-2', ...inBucket],
  update: ['eu-1', '{"increment":1}', ...inBucket],
  delete: ['eu-1', ...inBucket],
  keys: ['-p', 'eu-', ...inBucket],
  clear: ['-p', 'eu-', ...inBucket],
  buckets: [],
  watch: inBucket,
  import: ['-', ...inBucket],
  changes: ['-p', 'eu-', ...inBucket],
  export: ['-p', 'eu-', ...inBucket],
  status: [],
  top: ['--once'],
  slow: [],
  doctor: [],
  wait: ['--within', '1'],
  'log list': [],
  'log level': ['http=debug'],
  audit: [],
  'reset-feeds': ['-y'],
  'groups list': [],
  'groups reset': ['g', '--to', 'now', '-y', '-p', 'eu-', ...inBucket],
  'groups skip': ['g', 'eu-1', '-y', '-p', 'eu-', ...inBucket],
  'groups remove': ['g', '-y', '-p', 'eu-', ...inBucket],
  'jobs list': [],
  'jobs retry': ['eu-1', 'mail', ...inBucket],
  'jobs cancel': ['eu-1', 'mail', ...inBucket],
  'jobs repair': inBucket,
  locks: [],
  hosts: [],
  join: ['b'],
  leave: ['b'],
  replace: ['b', 'c'],
  weight: ['b', '2'],
  plan: [],
  commit: [],
  pause: [],
  resume: [],
  postpone: ['1h'],
  throttle: ['1M'],
  abort: [],
  remove: ['b'],
  ring: [],
  'actors list': [],
  'actors show': ['ring-keeper'],
  'actors watch': ['ring-keeper'],
  'actors restart': ['ring-keeper', '--host', 'a'],
  'actors suspend': ['ring-keeper', '--host', 'a'],
  'actors resume': ['ring-keeper', '--host', 'a'],
  replication: [],
  repair: [],
  compact: [],
  profile: [],
  explain: ['eu-1', ...inBucket],
  'bucket get': ['mine'],
  'bucket set': ['mine', 'r=1'],
  'bucket reset': ['mine'],
  'bucket drop': ['mine', '--yes'],
  'resolvers try': ['package.json', '-p', 'eu-', ...inBucket],
  'user add': ['zz', '--role', 'reader'],
  'user list': [],
  'user change': ['zz', '--role', 'reader'],
  'user rotate': ['zz'],
  'user remove': ['zz'],
  grant: ['zz', 'mine']
}

/** These need a whole cluster. */
const untried = ['backup create', 'restore', 'record', 'jobs forward']

t.test('I25: every command × role → it works only if the user has what its help says', async t => {
  const store = new MemoryHosts()
  t.teardown(() => store.close())
  const program = await wholeProgram(clusterCommands, new TestTerminal())
  const somebody = (await people()).filter(({ user }) => ['reader', 'writer', 'operator', 'admin'].includes(user.name))
  const check = async (usage: string, need: Need, words: readonly string[], person: Person): Promise<void> => {
    const { user } = person
    const cluster = new AskedCluster(accessOf(user.name, user.role, user.grants), store.admin)
    const terminal = new TestTerminal(cluster, chunksOf('{"key":"eu-1","value":1}\n'))
    const status = await run(terminal, ...usage.split(' '), ...words)
    const isRefused = terminal.err.includes(`the user ${user.name} `)
    const isWrite = ['set', 'put', 'touch', 'increment', 'update', 'delete', 'import'].includes(usage)
    const used = { bucket: 'mine', key: usage === 'watch' ? '' : 'eu-1', isWrite }
    t.equal(isRefused, !isAllowed(person, need, used), `carillon ${usage}, ${user.name}: ${status} ${terminal.err}`)
    t.not(status, 2, `carillon ${usage} is a valid call`)
  }
  const checks = clusterCommands.flatMap(({ name, needs }) => {
    const parts = program.commands.find(each => each.name() === name)!.commands.map(each => each.name())
    return (parts.length === 0 ? [''] : parts).map(async part => {
      const usage = `${name} ${part}`.trim()
      const [need, words] = [await needOf(needs, part), examples[usage]]
      if (need === undefined) t.fail(`carillon ${usage} does not say what it needs: add it in cli/commands.ts`)
      if (need === undefined || need === 'nothing' || untried.includes(usage)) return
      if (words === undefined) t.fail(`there is no example of carillon ${usage}`)
      else await Promise.all(somebody.map(person => check(usage, need, words, person)))
    })
  })
  await Promise.all(checks)
})

t.test('carillon bucket drop: it asks first → the keys go only after a yes; clear needs a prefix', async t => {
  const store = new MemoryHosts()
  t.teardown(() => store.close())
  const outcomeOf = async (answer: string[], ...words: string[]) => {
    const terminal = new TestTerminal(new AskedCluster(fullAccess, store.admin), chunksOf(...answer))
    return [await run(terminal, ...words), terminal.out]
  }
  for (const key of ['a1', 'a2', 'b']) await store.put('mine', key)
  t.same(await outcomeOf([], 'clear', ...inBucket), [2, ''])
  t.same(await outcomeOf([], 'clear', '-p', 'a', ...inBucket, '--json'), [0, '{"bucket":"mine","deleted":2}\n'])
  for (const answer of [[], ['\n'], ['no\n']]) t.same(await outcomeOf(answer, 'bucket', 'drop', 'mine'), [1, ''])
  t.same(await outcomeOf(['y\n'], 'bucket', 'drop', 'mine'), [0, '1 key deleted\n'])
})

t.test('carillon COMMAND --help → says which role or grant it needs', async t => {
  const helpOf = async (...words: readonly string[]): Promise<string> => {
    const terminal = new TestTerminal()
    await run(terminal, ...words, '--help')
    return terminal.out
  }
  t.match(await helpOf('user', 'add'), /If the cluster has users, this command requires the admin role\.\n$/)
  t.match(await helpOf('bucket', 'get'), /requires a grant for keys of the bucket, or the operator role/)
  t.notMatch(await helpOf('backup', 'verify'), /this command requires/)
})
