import { readFileSync } from 'node:fs'
import { InvalidArgumentError } from 'commander'
import t from 'tap'
import { bytesText } from '../../api/wording.ts'
import { quantityOf } from '../../cli/quantity.ts'
import { capacityFormulae } from '../../model/capacity/capacity.ts'
import { capacityConstants } from '../../model/capacity/capacity-constants.ts'
import { fits } from '../patterns.ts'
import { run, TestTerminal } from './test-terminal.ts'

const load = [
  '--keys',
  '10M',
  '--key-bytes',
  '24',
  '--value-bytes',
  '400',
  '--reads-per-second',
  '20k',
  '--writes-per-second',
  '5k'
]

t.test('quantities: numbers with the usual units → parsed; anything else → refused', async t => {
  t.equal(quantityOf('250k', 'count'), 250_000)
  t.equal(quantityOf('1.5M', 'count'), 1_500_000)
  t.equal(quantityOf('2KB', 'bytes'), 2_000)
  t.equal(quantityOf('16GB', 'bytes'), 16e9)
  t.equal(quantityOf('16GiB', 'bytes'), 16 * 2 ** 30)
  t.equal(quantityOf('400', 'bytes'), 400)
  t.equal(quantityOf('1Gbit', 'network'), 125e6)
  t.equal(quantityOf('125MB', 'network'), 125e6)
  t.equal(quantityOf('30%', 'share'), 0.3)
  const wrong = [
    ['', 'count'],
    ['-1', 'count'],
    ['10MB', 'count'],
    ['1e9', 'count'],
    ['3 GB', 'bytes'],
    ['1Gbit', 'bytes'],
    ['x', 'share'],
    ['1k', 'share']
  ] as const
  for (const [text, unit] of wrong) t.throws(() => quantityOf(text, unit), InvalidArgumentError, `${unit} ${text}`)
})

t.test('sizes: printed in either scale → MB and MiB mean what they mean in an option', async t => {
  for (const text of ['512 B', '1.0 KiB', '1.5 MiB', '16.0 GiB'])
    t.equal(bytesText(quantityOf(text.replace(' ', ''), 'bytes')), text)
  for (const text of ['0 B', '1 MB', '5.21 GB', '500 TB'])
    t.equal(bytesText(quantityOf(text.replace(' ', ''), 'bytes'), 'decimal'), text)
  t.equal(bytesText(999_999, 'decimal'), '1 MB')
})

t.test('carillon capacity → the number of hosts and the use of each resource, without a connection', async t => {
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'capacity', ...load), 0)
  t.match(terminal.out, /^\d+ hosts: /)
  for (const resource of ['CPU', 'memory', 'disk', 'IOPS', 'network']) t.match(terminal.out, new RegExp(`^${resource} `, 'm'))
  t.strictSame(terminal.connections, [])
})

t.test('carillon capacity --formulae → every formula, and every constant with its source', async t => {
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'capacity', ...load, '--formulae'), 0)
  const text = terminal.out.replaceAll(/\s+/g, ' ')
  for (const [name] of capacityFormulae) t.ok(text.includes(name), name)
  for (const { what, where } of Object.values(capacityConstants)) t.ok(text.includes(`${what}: ${where}`), what)
})

t.test('carillon capacity --json → the same figures, with the constants', async t => {
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'capacity', ...load, '--host-disk', '4GB', '--host-cpu', '16', '--json'), 0)
  const answer = JSON.parse(terminal.out)
  t.equal(answer.decided_by, 'disk')
  t.ok(answer.hosts > 3 && answer.use.disk <= 1)
  t.same(Object.keys(answer.use), ['cpu', 'memory', 'disk', 'network', 'iops'])
  t.equal(answer.constants.pageBytes.value, 4_096)
})

t.test(
  'carillon capacity: a missing or invalid value → the reason and exit 2; a load too large for a cluster → exit 1',
  async t => {
    const cases: [string[], RegExp, number][] = [
      [['--keys', '1'], /required option '--key-bytes/, 2],
      [[...load, '--host-memory', '16 apples'], /16GB or 512MiB/, 2],
      [[...load, '--n', '17'], /Expected 1 to 16/, 2],
      [[...load, '--r', '4'], /r is 4: use at most n = 3/, 2],
      [[...load, '--keys', '1.5'], /keys is 1.5: use a whole number/, 2],
      [[...load, '--value-bytes', '100KiB', '--compress-to', '50%'], /values of over 65536 bytes/, 2],
      [[...load, '--key-order', 'none'], /any, ascending/, 2],
      [[...load, '--keys', '9T', '--host-disk', '1GB'], /larger hosts, or several clusters/, 1]
    ]
    for (const [words, wanted, status] of cases) {
      const terminal = new TestTerminal()
      t.equal(await run(terminal, 'capacity', ...words), status, words.slice(-2).join(' '))
      fits(t, terminal.err, wanted)
    }
  }
)

t.test('carillon capacity: a slow disk, and more listed keys than an index holds → it names both', async t => {
  const terminal = new TestTerminal()
  await run(terminal, 'capacity', ...load, '--keys', '400M', '--host-iops', '3k', '--listed-share', '100%', '--host-cpu', '8')
  t.match(terminal.out, /not have enough disk operations.*raise\s+keyIndexBytes/s)
})

t.test('carillon capacity: memory decides, or values are large → it says what to change, and otherwise not', async t => {
  const adviceFor = async (...words: string[]) => {
    const terminal = new TestTerminal()
    await run(terminal, 'capacity', ...load, ...words)
    return [/--hot-share/.test(terminal.out), /pairBytesMax/.test(terminal.out)]
  }
  t.strictSame(await adviceFor(), [false, false])
  t.strictSame(await adviceFor('--keys', '200M', '--value-bytes', '1KB', '--reads-per-second', '1k'), [true, false])
  t.strictSame(await adviceFor('--keys', '1k', '--value-bytes', '20KB'), [false, true])
})

t.test('docs/capacity.md → its example has the command’s present output', async t => {
  const document = readFileSync('docs/capacity.md', 'utf8')
  const [, command = '', shown = ''] = /```sh\nnpx carillon (capacity [^`]+)```\n+```text\n([^`]+)```/.exec(document) ?? []
  const terminal = new TestTerminal()
  t.equal(await run(terminal, ...command.replaceAll('\\\n', ' ').trim().split(/\s+/)), 0)
  t.equal(shown, terminal.out)
})

t.test('capacity: a load that needs thousands of hosts → a warning, which a small one does not get', async t => {
  const [small, large] = [new TestTerminal(), new TestTerminal()]
  await run(small, 'capacity', ...load)
  await run(large, 'capacity', ...load, '--keys', '50G')
  t.same(
    [small, large].map(({ out }) => out.includes('may not work')),
    [false, true]
  )
})

async function answerTo(...words: string[]) {
  const terminal = new TestTerminal()
  await run(terminal, 'capacity', ...load, ...words, '--json')
  return JSON.parse(terminal.out)
}

t.test('capacity: a large load → it assumes plain NATS, and says what callers that ask the owners need', async t => {
  const large = ['--reads-per-second', '200k']
  const [plain, owner] = [await answerTo(...large), await answerTo(...large, '--caller', 'owner')]
  t.strictSame([plain.plan.caller, plain.hosts_if_asking_owners, owner.forwarded_share], ['nats', owner.hosts, 0])
  const adviceFor = async (caller: string) => {
    const terminal = new TestTerminal()
    await run(terminal, 'capacity', ...load, ...large, '--caller', caller)
    const text = terminal.out.replaceAll(/\s+/g, ' ')
    return [text.includes(`directly to the owners, you need ${owner.hosts} hosts`), text.includes('serves HTTP')]
  }
  t.strictSame(await adviceFor('nats'), [true, false])
  t.strictSame(await adviceFor('http'), [true, true])
  t.strictSame(await adviceFor('client'), [false, false])
})

t.test('capacity: small loads → callers that ask the owners never need more hosts than plain NATS', async t => {
  for (let rate = 4_000; rate <= 30_000; rate += 2_000) {
    const hostsFor = async (caller: string) =>
      (await answerTo('--keys', '1M', '--host-cpu', '2', '--reads-per-second', `${rate}`, '--caller', caller)).hosts
    t.ok((await hostsFor('client')) <= (await hostsFor('nats')), `${rate} a second`)
  }
})

t.test('quantities: a decimal point before a scale → exactly the number that its digits name', async t => {
  const hundredths = Array.from({ length: 10_000 }, (_, at) => at)
  for (const [letter, scale] of Object.entries({ k: 10, M: 1e4, G: 1e7, T: 1e10 }))
    t.strictSame(
      hundredths.filter(each => quantityOf(`${each / 100}${letter}`, 'count') !== each * scale),
      [],
      letter
    )
})

t.test('capacity: a figure that may lack its unit, or has no effect → a warning, also if no cluster is large enough', async t => {
  const warningsOf = async (words: string) => (await answerTo(...words.split(' '))).warnings
  t.strictSame(await warningsOf('--network 10G'), ['--network 10G is read as bytes per second: write 10Gbit or 10GB.'])
  t.strictSame(await warningsOf('--growth-per-year 5 --years 1'), ['--growth-per-year 5 is read as 500 %: write 5% or 500%.'])
  t.strictSame(await warningsOf('--growth-per-year 0.3'), ['--growth-per-year has no effect without --years.'])
  t.strictSame(await warningsOf('--network 10G --network 10Gbit --growth-per-year 200% --years 1'), [])
  const terminal = new TestTerminal()
  t.equal(await run(terminal, 'capacity', ...load, '--growth-per-year', '30', '--years', '3'), 1)
  t.match(terminal.err, /3000%/)
})

t.test('carillon capacity, one host is away → the time until the other disks are full, by what piles up', async t => {
  const sessions = '--keys 2M --key-bytes 24 --value-bytes 300 --reads-per-second 1k --writes-per-second 1k --host-disk 100GB'
  const shown = async (more: string): Promise<string> => {
    const terminal = new TestTerminal()
    t.equal(await run(terminal, 'capacity', ...`${sessions} ${more}`.split(' ')), 0)
    return terminal.out.replaceAll(/\s+/g, ' ')
  }
  const perHost = async (more: string) => JSON.parse(await shown(`--json ${more}`)).per_host
  const { outage_seconds: seconds, outage_bytes_per_second: rate, disk_bytes: used } = await perHost('--failures 1')
  t.ok(rate > 400_000 && rate < 800_000, `${rate} bytes a second for 1,000 sessions`)
  t.ok(Math.abs(used + seconds * rate - (100e9 - 2 ** 31)) < 2 * rate, 'the disk reaches its high-water mark then')
  t.equal(Math.round((await perHost('--short-lived-share 25%')).outage_seconds / seconds), 4)
  fits(t, await perHost('--short-lived-share 0'), { outage_seconds: null, outage_bytes_per_second: 0 })
  const hinted = await perHost('--short-lived-share 0 --failures 2')
  t.ok(hinted.outage_bytes_per_second > 0 && hinted.outage_seconds === null, 'four hosts keep hints, but only one for each key')
  t.type(
    (await perHost('--short-lived-share 0 --failures 2 --keys 110M --hot-share 0')).outage_seconds,
    'number',
    'which may not fit'
  )
  t.match(await shown('--failures 1'), /the other disks fill up in about \d\d hours\..* or healToTwo\./)
  t.match(await shown('--host-disk 1TB'), /fill up in about \d+ days\.(?!.*healing)/)
  t.notMatch(await shown('--n 1 --r 1 --w 1 --failures 0'), /outage/)
})
