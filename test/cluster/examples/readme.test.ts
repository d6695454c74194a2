// test: quick, seconds 600
import t, { type Test } from 'tap'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { connect as connectNats } from 'nats'
import { until } from '../../../bench/targets/waiting.ts'
import { carillonPath } from '../../../deploy/host-process.ts'
import { root } from '../../project/checkout.ts'
import { fits } from '../../patterns.ts'
import { startPatientCluster } from '../cluster-rig.ts'
import { exampleMsMax, examplesOf, ofThisBuild, patternOf, run, runInShell } from './document-examples.ts'

/** HTTP port of the first host in the README. */
const httpPortPrinted = 7071

t.test('README.md, nats.md, http.md: their examples run in order on three hosts → they print what the pages show', async t => {
  // The README names a partition, so the cluster has as many as that of `npm start`.
  // The build server gives each host four data threads, as on a machine with more cores than its own.
  const threads = process.env['CI'] === 'true' ? 4 : 1
  const cluster = await startPatientCluster(t, { threads, settings: { partitions: 256 } })
  const [first] = cluster.hosts
  if (first === undefined) throw new Error('the cluster has no hosts')
  const moved = (text: string) =>
    text.replace(/\b7[04][27][1-3]\b/g, port => String(Number(port) - httpPortPrinted + first.httpPort))
  const carillon = `CARILLON_SERVERS=nats://127.0.0.1:${first.natsPort} "${process.execPath}" "${carillonPath}"`
  const directory = t.testdir()
  const examples = examplesOf(readFileSync(join(root, 'README.md'), 'utf8')).filter(example => !example.code.startsWith('npm '))
  t.same(
    examples.map(example => example.language),
    ['sh', 'js', 'sh', 'js', 'js', 'js', 'sh', 'sh']
  )
  const overNats = examplesOf(readFileSync(join(root, 'docs', 'nats.md'), 'utf8')).filter(({ language }) => language !== 'sh')
  t.equal(overNats.length, 2)
  const overHttp = examplesOf(readFileSync(join(root, 'docs', 'http.md'), 'utf8')).filter(example => example.printed !== '')
  t.equal(overHttp.length, 4)
  for (const [index, { language, code, printed }] of [...examples, ...overNats, ...overHttp].entries()) {
    const name = `example ${index + 1} (${language}), ${code.split('\n')[0]}`
    // These hosts wait longer than by default, so their clients have to as well.
    const runnable = moved(code).replace('timeout: 3000', `timeout: ${exampleMsMax}`)
    if (language === 'wire') {
      const { sent, received } = sidesOf(code)
      fits(t, await overSocket(first.natsPort, sent, received.length), patternOf(received.join('\n')), name)
    } else if (language === 'sh') {
      // Replies do not end with a newline, but the README shows each on a line of its own.
      const script = runnable.replaceAll('curl ', "curl -sS -w '\\n' ").replaceAll('npx carillon', carillon)
      const output = (await runInShell(script)).trim()
      fits(t, printed.startsWith('└─') ? excerptOf(output, printed) : output, patternOf(printed), name)
    } else {
      const file = join(directory, `example-${index}.mjs`)
      writeFileSync(file, ofThisBuild(runnable.replace('./data/', `${directory}/`)))
      fits(t, (await run(process.execPath, [file])).trim(), patternOf(printed), name)
    }
  }
  const counter = join(directory, `example-${examples.findIndex(({ code }) => code.includes('increment'))}.mjs`)
  const visits = await Promise.all(Array.from({ length: 5 }, () => run(process.execPath, [counter])))
  t.same(
    visits.map(Number).sort((a, b) => a - b),
    [2, 3, 4, 5, 6],
    'the counter, run five times at once, misses no visit'
  )
  await t.test('groups.md: its requests over NATS → the replies that it shows', t => groupExchange(t, cluster.servers))
})

async function groupExchange(t: Test, servers: string[]): Promise<void> {
  const nats = await connectNats({ servers })
  t.teardown(() => nats.close())
  const examples = examplesOf(readFileSync(join(root, 'docs', 'groups.md'), 'utf8'))
  const { sent, received } = sidesOf(examples.find(({ language }) => language === 'exchange')!.code)
  const ask = (what: string, body: object) => nats.request(`carillon.kv.${what}`, JSON.stringify(body), { timeout: exampleMsMax })
  let seen = 0
  for (const [at, request] of sent.entries()) {
    const shown = patternOf(received[at]!.replace(/"number":\d+/, '"number":…'))
    let text = ''
    // On a busy machine, empty replies and temporary errors may come first, and a change may be marked as repeated.
    const isAnswered = async () => {
      const reply = await ask('changes.orders', { ...JSON.parse(request), seen })
      const { number = seen, status = 200, changes } = reply.json<{ number?: number; status?: number; changes?: unknown[] }>()
      seen = number
      text = reply.string().replace(',"repeated":true', '')
      return shown.test(text) || (status < 503 && changes?.length !== 0)
    }
    await until(`${request} is answered`, isAnswered, exampleMsMax)
    fits(t, text, shown)
    if (at === 0) await ask('batch.orders', { operations: [{ op: 'put', key: 'o-17', value: { total: 30 } }] })
  }
}

/** The lines of the output that an excerpt shows, in their order. */
function excerptOf(output: string, excerpt: string): string {
  const wanted = excerpt.split('\n').map(patternOf)
  const found: string[] = []
  for (const line of output.split('\n')) if (wanted[found.length]?.test(line) === true) found.push(line)
  return found.join('\n')
}

function sidesOf(code: string): { sent: string[]; received: string[] } {
  const lines = code.split('\n')
  const side = (mark: string) => lines.filter(line => line.startsWith(mark)).map(line => line.slice(2))
  return { sent: side('>'), received: side('<') }
}

/** Sends the lines. @returns the first `count` lines of the reply, without the server's greeting and pings */
function overSocket(port: number, lines: readonly string[], count: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(`${lines.join('\r\n')}\r\n`))
    let text = ''
    const ended = (settle: () => void) => {
      clearTimeout(timer)
      socket.destroy()
      settle()
    }
    const timer = setTimeout(() => ended(() => reject(new Error(`not within ${exampleMsMax} ms; so far: ${text}`))), exampleMsMax)
    socket.on('error', error => ended(() => reject(error)))
    socket.on('data', chunk => {
      text += chunk.toString('utf8')
      const received = text.split('\r\n').filter(line => !line.startsWith('INFO ') && line !== 'PING')
      if (received.length > count) ended(() => resolve(received.slice(0, count).join('\n')))
    })
  })
}
