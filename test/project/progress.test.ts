// test: gate
import t from 'tap'
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { tellProgress } from '../../deploy/dev-progress.ts'
import { loadScript } from './checkout.ts'

const { withProgress } = await loadScript<{
  withProgress<T>(what: string, work: (step: (what: string) => void) => Promise<T>, output: object): Promise<T>
}>('progress.mjs')

/** Collects the output. `says` resolves once a text matches. */
class Output {
  readonly isTTY: boolean
  readonly columns = 60
  readonly texts: { text: string; ms: number }[] = []
  #waiting: { pattern: RegExp; found: () => void } | undefined

  constructor(isTTY: boolean) {
    this.isTTY = isTTY
  }

  write(text: string): void {
    this.texts.push({ text, ms: performance.now() })
    if (this.#waiting?.pattern.test(text)) this.#waiting.found()
  }

  says(pattern: RegExp): Promise<void> {
    return new Promise(found => (this.#waiting = { pattern, found }))
  }
}

t.test('set-up: a step takes long → a line with its name and duration', async t => {
  const output = new Output(false)
  const result = await withProgress(
    'waiting',
    async step => {
      step('installing packages')
      await output.says(/installing/)
      step('building')
      await output.says(/building/)
      return 7
    },
    output
  )
  t.equal(result, 7)
  t.same(
    output.texts.map(({ text }) => text.replace(/\d+ s/, 'N s')),
    ['  installing packages: N s\n', '  building: N s\n']
  )
})

t.test('set-up on a terminal: a step takes long → one line that is updated, and finally erased', async t => {
  const output = new Output(true)
  await withProgress('installing packages', () => output.says(/installing/), output)
  t.match(output.texts[0]?.text, /^\u001b\[K {2}installing packages: \d+ s\r$/)
  t.equal(output.texts.at(-1)?.text, '\u001b[K')
})

t.test('local cluster: a slow start → it prints how many hosts are ready, and what the next one is doing', async t => {
  const data = t.testdir()
  mkdirSync(join(data, 'log'))
  writeFileSync(join(data, 'log', 'segment'), '')
  truncateSync(join(data, 'log', 'segment'), 20 * 1024 * 1024)
  let missing: string[] | undefined = ['host-1 is still joining the ring']
  const server = createServer((_request, response) => {
    response.statusCode = missing === undefined ? 200 : 503
    response.end(JSON.stringify({ missing }))
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const { port } = server.address() as AddressInfo
  const first = { name: 'host-1', httpPort: port, data: join(data, 'none') }
  // Nothing listens on port 1.
  const second = { name: 'host-2', httpPort: 1, data }
  const output = new Output(false)
  const progress = tellProgress(() => [first, second], '', output)
  t.teardown(() => progress.end())
  await output.says(/^ {2}\d+ s, 0 of 2 hosts ready: host-1 is up, but host-1 is still joining the ring\n$/)
  missing = undefined
  await output.says(/^ {2}\d+ s, 1 of 2 hosts ready: host-2 is reading its log, 20 MiB left\n$/)
  progress.end()
})

t.test('set-up into a pipe: a step lasts for several updates → one line', async t => {
  const [pipe, terminal] = [new Output(false), new Output(true)]
  const twoUpdates = () => terminal.says(/building/).then(() => terminal.says(/building/))
  await withProgress('building', () => withProgress('building', twoUpdates, terminal), pipe)
  t.equal(pipe.texts.length, 1)
})

t.test('local cluster into a pipe: nothing changes for several updates → one line', async t => {
  const [pipe, terminal] = [new Output(false), new Output(true)]
  const both = [pipe, terminal].map(output => tellProgress(() => [], '', output))
  for (let update = 0; update < 2; update++) await terminal.says(/hosts ready/)
  for (const progress of both) progress.end()
  t.equal(pipe.texts.length, 1)
})
