// test: slow
import t from 'tap'
import { spawn } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { fits, including } from '../patterns.ts'
import { root, runScript, writeTree } from './checkout.ts'

const hasProc = existsSync('/proc/self/environ')
const say = (...rows: string[]) => rows.map(row => `console.log(${JSON.stringify(row)})`).join('\n')
const passing = say('TAP version 14', '# Subtest: one', '    ok 1 - a', '    ok 2 - b', '    1..2', 'ok 1 - one', '1..1')

/** Runs the suite on files with these sources. @returns the exit status, the output and its last line */
async function runSuite(top: string, files: Record<string, string>, args: readonly string[] = []) {
  for (const [name, text] of Object.entries(files)) {
    // A file that prints its results without tap cannot share a process.
    writeTree(top, { [`test/${name}.test.js`]: text.includes("from 'tap'") ? text : `// test: own process\n${text}` })
  }
  writeTree(top, { 'package.json': '{"type":"module"}' })
  const { status, stdout, stderr } = await runScript('test.mjs', ['--build', top, ...args])
  return { status, stdout, stderr, last: stdout.trimEnd().split('\n').at(-1) }
}

t.test('runner: two files that pass → their tests are counted, exit 0', async t => {
  const { status, last, stdout } = await runSuite(t.testdir(), { 'a/one': passing, 'b/two': passing })
  t.equal(status, 0)
  t.equal(last, '2 passed, 0 failed')
  t.match(stdout, /^ok {3}test\/a\/one\.test\.ts {2}1 passed/m)
})

t.test('runner: a test fails, and a later run passes → the failure is still in a file', async t => {
  const top = t.testdir()
  const failing = say('TAP version 14', 'not ok 1 - shares differ', '1..1')
  await runSuite(top, { 'a/one': passing, 'b/two': failing })
  const kept = () => readFileSync(join(top, 'test-failures.txt'), 'utf8')
  t.match(kept(), /^Failures of 20[^]*✗ test\/b\/two\.test\.ts[^]*shares differ/)
  t.equal((await runSuite(top, { 'b/two': passing })).status, 0)
  t.match(kept(), /shares differ/)
})

t.test('runner: nested blocks → the innermost are counted; skipped and todo ones are counted separately', async t => {
  const nested = say(
    'TAP version 14',
    '# Subtest: outer',
    '    # Subtest: first',
    '        ok 1 - a',
    '        1..1',
    '    ok 1 - first',
    '    # Subtest: second',
    '        ok 1 - a',
    '        1..1',
    '    ok 2 - second',
    '    ok 3 - third # SKIP not here',
    '    ok 4 - fourth # TODO',
    '    1..4',
    'ok 1 - outer',
    'ok 2 - bare',
    '1..2'
  )
  const { status, last } = await runSuite(t.testdir(), { nested })
  t.equal(status, 0)
  t.equal(last, '3 passed, 0 failed, 2 skipped')
})

t.test('runner: an assertion fails → reported in full with its place, counted once, exit 1', async t => {
  const failing = `${say(
    'TAP version 14',
    '# Subtest: outer',
    '    # Subtest: ring is even',
    '        not ok 1 - shares differ',
    '          ---',
    '          at:',
    '            fileName: test/ring.test.ts',
    '            lineNumber: 12',
    '            columnNumber: 5',
    '          diff: |',
    '            -1',
    '            +2',
    '          ...',
    '        1..1',
    '    not ok 1 - ring is even',
    '    1..1',
    'not ok 1 - outer',
    '1..1'
  )}\nconsole.error('said on stderr')\nprocess.exitCode = 1`
  const { status, last, stdout } = await runSuite(t.testdir(), { failing, fine: passing })
  t.equal(status, 1)
  t.equal(last, '1 passed, 1 failed')
  t.match(stdout, '✗ test/failing.test.ts › outer › ring is even › shares differ')
  t.match(stdout, 'at: test/ring.test.ts:12:5')
  t.match(stdout, /diff: \|\n\s+-1\n\s+\+2/)
  t.match(stdout, 'said on stderr')
})

t.test('runner: files of one process → counted for each file; a crash or hang fails only its own file', async t => {
  const file = (name: string, body: string): string =>
    `import t from 'tap'\nt.test(${JSON.stringify(name)}, async t => { ${body} })\n`
  const { status, last, stdout } = await runSuite(
    t.testdir(),
    {
      'model/a': file('a', 't.ok(true)'),
      'model/b': file('b', 't.equal(1, 2)'),
      'model/c': file('c', "process.kill(process.pid, 'SIGKILL')"),
      'bus/d': `// test: seconds 1\n${file('d', 'await new Promise(resolve => setTimeout(resolve, 60_000))')}`,
      'model/e': file('e', 't.ok(true)'),
      'model/f': "import t from 'tap'\nt.teardown(() => {})\n",
      'model/g': file('g', 't.ok(true)')
    },
    ['--jobs', '1']
  )
  t.equal(status, 1)
  t.match(stdout, /^ok {3}test\/model\/a\.test\.ts {2}1 passed/m)
  t.match(stdout, 'test/model/b.test.ts › b › should be equal')
  t.match(stdout, /✗ test\/model\/c\.test\.ts[^]*it ended the process/)
  t.match(stdout, /^FAIL test\/bus\/d\.test\.ts/m)
  t.match(stdout, /^ok {3}test\/model\/e\.test\.ts {2}1 passed/m)
  t.match(stdout, /begin the file with "\/\/ test: own process"/)
  t.match(last, /^3 passed, \d failed$/)
})

t.test('runner: a file runs its tests side by side → those of the next one still run one after the other', async t => {
  const alone = `t.test('alone', async t => {
  t.notOk(globalThis.isBusy)
  globalThis.isBusy = true
  await new Promise(setImmediate)
  globalThis.isBusy = false
})
`
  const { last, stdout } = await runSuite(
    t.testdir(),
    {
      'model/a': "import t from 'tap'\nt.jobs = 3\nt.test('a', async t => t.ok(true))\n",
      'model/b': `import t from 'tap'\n${alone}${alone}`
    },
    ['--jobs', '1']
  )
  t.equal(last, '3 passed, 0 failed', stdout)
})

const broken: readonly [setting: string, source: string, expected: string | RegExp][] = [
  ['it prints nothing', '', 'it printed no test results (exit status 0)'],
  [
    'it throws before its first test',
    "throw new Error('cannot begin')",
    /it printed no test results \(exit status 1\)[^]*cannot begin/
  ],
  [
    'all tests pass, but it exits with 3',
    `${passing}\nprocess.exitCode = 3`,
    'all tests passed, but the process failed: exit status 3'
  ],
  ['a signal ends it', `${passing}\nsetTimeout(() => process.kill(process.pid, 'SIGKILL'), 50)`, 'ended by SIGKILL'],
  ['its plan has more tests than ran', say('TAP version 14', 'ok 1 - a', '1..3'), /its results are invalid/],
  ['its output ends within a block', say('TAP version 14', '# Subtest: one', '    ok 1 - a'), 'its results are incomplete'],
  ['it bails out', say('TAP version 14', 'ok 1 - a', 'Bail out! no disk'), 'bailed out: no disk'],
  ['it has no test', say('TAP version 14', '1..0'), 'it printed no test results']
]

t.test('runner: a file without valid results → one failure that says why, exit 1', async t => {
  for (const [setting, source, expected] of broken) {
    const { status, last, stdout } = await runSuite(t.testdir(), { broken: source })
    t.equal(status, 1, setting)
    t.match(last, /^\d+ passed, 1 failed$/, setting)
    fits(t, stdout, typeof expected === 'string' ? including(expected) : expected, setting)
  }
})

t.test('runner: only skipped tests, or no matching file → no test ran, exit 1', async t => {
  const skipped = await runSuite(t.testdir(), { a: say('TAP version 14', 'ok 1 - x # SKIP Go is missing', '1..1') })
  t.equal(skipped.status, 1)
  t.match(skipped.stdout, 'skipped: Go is missing')
  t.equal(skipped.last, '0 passed, 0 failed, 1 skipped')
  t.match(skipped.stdout, 'No test ran.')
  const none = await runSuite(t.testdir(), { a: passing }, ['a.test', 'nowhere'])
  t.equal(none.status, 1)
  t.match(none.stderr, 'No test ran: no file path contains nowhere.')
})

t.test('runner: slow files and long ones → left to --all and --soak, unless a word names them', async t => {
  const top = t.testdir()
  const files = {
    'bus/plain': passing,
    'bus/slow': `// test: slow\n${passing}`,
    'cluster/plain': passing,
    'cluster/quick': `// test: quick, seconds 60\n${passing}`,
    'cluster/long': `// test: soak\n${passing}`
  }
  const ran = async (...args: string[]) => {
    const { stdout } = await runSuite(top, files, args)
    const names = stdout.match(/(?<=^ok +test\/)[^.]+/gm)?.sort()
    return [names?.join(' '), /did not run: (\d+)/.exec(stdout)?.[1]]
  }
  t.strictSame(await ran(), ['bus/plain cluster/quick', '2'])
  t.strictSame(await ran('--all'), ['bus/plain bus/slow cluster/plain cluster/quick', undefined])
  t.strictSame(await ran('--soak'), ['bus/plain bus/slow cluster/long cluster/plain cluster/quick', undefined])
  t.strictSame(await ran('long', 'slow'), ['bus/slow cluster/long', undefined])
  t.strictSame(await ran('./test/cluster/'), ['cluster/plain cluster/quick', undefined])
  t.strictSame(await ran('--soak-only'), ['cluster/long', undefined])
})

t.test('runner: --no-skips → a skipped test fails with its reason, unless it is optional', async t => {
  const a = say(
    'TAP version 14',
    'ok 1 - a',
    'ok 2 - b # SKIP zsh is missing',
    'ok 3 - c # SKIP optional: rare',
    'not ok 4 - d # TODO',
    '1..4'
  )
  const { status, last, stdout } = await runSuite(t.testdir(), { a }, ['--no-skips'])
  t.strictSame([status, last], [1, '1 passed, 2 failed, 1 skipped'])
  t.match(stdout, /✗ test\/a\.test\.ts › b\n +skipped: zsh is missing/)
})

t.test(
  'runner: a background file computes for ever → it is killed by its CPU time, and is the slowest',
  { skip: !hasProc },
  async t => {
    const quick = Object.fromEntries(Array.from({ length: 10 }, (_, at) => [`model/${at}`, passing]))
    const { last, stdout } = await runSuite(t.testdir(), { ...quick, 'model/busy': '// test: seconds 1\nfor (;;);' })
    t.equal(last, '10 passed, 1 failed')
    t.match(stdout, 'it used over 1 s of CPU and was killed')
    t.match(stdout, /The slowest files:\n {2}test\/model\/busy[^]*\d s +\d+ s +\d+ % {2}total\n/)
  }
)

t.test('runner: a background file hangs idle → killed at its limit, unlike one whose child runs', { skip: !hasProc }, async t => {
  const { last, stdout } = await runSuite(t.testdir(), {
    'model/idle': '// test: seconds 1\nsetInterval(() => {}, 1000)',
    'model/parent': `// test: seconds 1
      import { spawn } from 'node:child_process'
      // The grandchild's CPU time is not counted, so the file looks like a starved one.
      spawn('sh', ['-c', 'timeout 2.5 sh -c "while :; do :; done" &']).on('close', () => {${passing}})`
  })
  t.equal(last, '1 passed, 1 failed')
  t.match(stdout, /model\/idle\.test\.ts\n +it was idle for 1 s and was killed/)
})

t.test('runner: a misspelled mark → named with its file, exit 1', async t => {
  const { status, stderr } = await runSuite(t.testdir(), { a: `// test: quik\n${passing}` })
  t.equal(status, 1)
  t.match(stderr, 'test/a.test.ts has the unknown mark "quik"')
})

t.test('runner: a file of a shared process leaves a process behind → the run fails', { skip: !hasProc }, async t => {
  const leaving = `import t from 'tap'
    import { spawn } from 'node:child_process'
    spawn(process.execPath, ['-e', 'setTimeout(() => {}, 60_000)'], { stdio: 'ignore', detached: true }).unref()
    t.test('a', async t => t.ok(true))`
  const { last, stdout } = await runSuite(t.testdir(), { leaving })
  t.equal(last, '1 passed, 1 failed')
  t.match(stdout, /✗ the process of test\/leaving[^]*it left 1 process behind/)
})

t.test('runner: --bail → no file starts after a failure', async t => {
  const { status, last } = await runSuite(t.testdir(), { a: 'process.exitCode = 1', b: passing, c: passing }, [
    '--bail',
    '--jobs',
    '1'
  ])
  t.equal(status, 1)
  t.equal(last, '0 passed, 1 failed')
})

t.test('runner: a file exceeds its time and ignores SIGTERM → killed with its child, and reported', async t => {
  const top = t.testdir()
  const pids = join(top, 'pids')
  const hung = `// test: seconds 3
    import { spawn } from 'node:child_process'
    import { writeFileSync } from 'node:fs'
    process.on('SIGTERM', () => {})
    const child = spawn(process.execPath, ['-e', 'process.on("SIGTERM", () => {}); setInterval(() => {}, 1e6)'], { stdio: 'ignore' })
    writeFileSync(${JSON.stringify(pids)}, process.pid + ' ' + child.pid)
    setInterval(() => {}, 1e6)`
  const { status, last, stdout } = await runSuite(top, { hung })
  t.equal(status, 1)
  t.equal(last, '0 passed, 1 failed')
  t.match(stdout, 'it did not end within 3 s and was killed')
  for (const pid of readFileSync(pids, 'utf8').split(' ').map(Number)) {
    for (let tries = 0; isRunning(pid) && tries < 500; tries++) await wait(10)
    t.notOk(isRunning(pid), `process ${pid} is gone`)
  }
})

t.test(
  'runner: a file leaves a detached process behind → the process is killed, and the file fails',
  { skip: !hasProc },
  async t => {
    const top = t.testdir()
    const pidFile = join(top, 'pid')
    const leaving = `import { spawn } from 'node:child_process'
    import { writeFileSync } from 'node:fs'
    const child = spawn(process.execPath, ['-e', 'setInterval(() => {}, 1e6)'], { stdio: 'ignore', detached: true })
    child.unref()
    writeFileSync(${JSON.stringify(pidFile)}, String(child.pid))
    ${passing}`
    const { status, last, stdout } = await runSuite(top, { leaving })
    t.equal(status, 1)
    t.equal(last, '1 passed, 1 failed')
    t.match(stdout, /it left 1 process behind:\n\s+\d+ .*setInterval/)
    t.notOk(isRunning(Number(readFileSync(pidFile, 'utf8'))))
  }
)

t.test('runner: stopped with SIGTERM → the files it started are killed, exit 1', async t => {
  const top = t.testdir()
  const pidFile = join(top, 'pid')
  writeTree(join(top, 'test'), {
    'a.test.js': `// test: own process
      import { writeFileSync } from 'node:fs'
      process.on('SIGTERM', () => {})
      setInterval(() => {}, 1e6)
      writeFileSync(${JSON.stringify(pidFile)}, String(process.pid))`
  })
  const runner = spawn(process.execPath, [join(root, 'scripts/test.mjs'), '--build', top], { stdio: 'ignore' })
  t.teardown(() => runner.kill('SIGKILL'))
  const exited = new Promise(resolve => runner.once('exit', resolve))
  for (let tries = 0; !existsSync(pidFile) && tries < 1_000; tries++) await wait(10)
  runner.kill('SIGTERM')
  t.equal(await exited, 1)
  // The runner exits at once, but a killed process takes a moment to disappear.
  const left = Number(readFileSync(pidFile, 'utf8'))
  for (let tries = 0; isRunning(left) && tries < 500; tries++) await wait(10)
  t.notOk(isRunning(left))
})

t.test('runner: files marked `alone` → they run after the others, one at a time', async t => {
  const top = t.testdir()
  const log = join(top, 'log')
  const logging = (name: string) => `// test: alone
    import { appendFileSync } from 'node:fs'
    appendFileSync(${JSON.stringify(log)}, 'begin ${name}\\n')
    await new Promise(resolve => setTimeout(resolve, 100))
    appendFileSync(${JSON.stringify(log)}, 'end ${name}\\n')
    ${passing}`
  const { status } = await runSuite(top, { a: logging('a'), 'other/b': logging('b'), z: passing })
  t.equal(status, 0)
  t.same(readFileSync(log, 'utf8').trim().split('\n'), ['begin a', 'end a', 'begin b', 'end b'])
})

t.test('runner: an unknown option → the usage, exit 1', async t => {
  const { status, stderr } = await runScript('test.mjs', ['--fast'])
  t.equal(status, 1)
  t.match(stderr, /--fast[^]*npm test -- \[words\]/)
})

/** A zombie (killed, but not yet reaped by its parent) counts as ended. */
function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0)
  } catch {
    return false
  }
  const stat = `/proc/${pid}/stat`
  return !existsSync(stat) || !/\) Z /.test(readFileSync(stat, 'utf8'))
}
