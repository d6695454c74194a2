import { isAscii } from 'node:buffer'
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { connect } from 'nats'
import t from 'tap'
import { nameModulesInStacks, positionInModule } from '../../ops/profile/bundle-positions.ts'
import { natsServerFor } from '../bus/nats-fixture.ts'

const bundles = new URL('../../deploy/bundles/', import.meta.url)

/** Where a bundle has this text; lines and columns count from 0. */
function placeOf(text: string): { readonly url: string; readonly line: number; readonly column: number } {
  for (const name of readdirSync(bundles).filter(each => each.endsWith('.js'))) {
    const url = new URL(name, bundles).href
    const lines = readFileSync(fileURLToPath(url), 'utf8').split('\n')
    const line = lines.findIndex(each => each.includes(text))
    if (line >= 0) return { url, line, column: lines[line]!.indexOf(text) }
  }
  throw new Error(`no bundle has ${text}`)
}

t.test('the bundles of the threads → only ASCII, so that V8 keeps one byte for each character', async t => {
  const names = readdirSync(bundles).filter(name => name.endsWith('.js'))
  t.not(names.length, 0)
  t.same(
    names.filter(name => !isAscii(readFileSync(new URL(name, bundles)))),
    []
  )
})

t.test('a place in a bundle → the line of the module that it comes from', async t => {
  const { url, line, column } = placeOf('function profileThread(')
  const found = positionInModule(url, line, column)!
  t.match(found.url, /\/ops\/profile\/thread-profile\.js$/)
  t.match(readFileSync(fileURLToPath(found.url), 'utf8').split('\n')[found.line], /function profileThread\(/)
  t.equal(positionInModule(import.meta.url, 1, 1), undefined)
})

t.test('a stack trace through a bundle → it names the module; other frames, and errors without a name, are kept', async t => {
  const before = Error.prepareStackTrace
  t.teardown(() => (Error.prepareStackTrace = before))
  nameModulesInStacks()
  const { url, line, column } = placeOf('function profileThread(')
  const frames = [
    `profileThread (${url}:${line + 1}:${column + 1})`,
    'main (node:internal/main:1:2)'
  ] as unknown as NodeJS.CallSite[]
  const [head, first, second] = (Error.prepareStackTrace(new RangeError('too far'), frames) as string).split('\n')
  t.equal(head, 'RangeError: too far')
  t.match(first, /^ {4}at profileThread \(file:.*\/ops\/profile\/thread-profile\.js:\d+:\d+\)$/)
  t.equal(second, '    at main (node:internal/main:1:2)')
  t.equal(Error.prepareStackTrace(Object.create(null) as Error, []), 'Error')
})

t.test('a NATS connection closes → the traces that the library takes need no source map', async t => {
  const server = await natsServerFor(t)
  const connection = await connect({ servers: server.url, noAsyncTraces: true })
  const before = Error.prepareStackTrace
  t.teardown(() => (Error.prepareStackTrace = before))
  nameModulesInStacks()
  const prepare = Error.prepareStackTrace
  const { url, line, column } = placeOf('function profileThread(')
  const frame = `profileThread (${url}:${line + 1}:${column + 1})`
  const traces: string[] = []
  Error.prepareStackTrace = error => traces.push(prepare(error, [frame] as unknown as NodeJS.CallSite[]) as string)
  const closed = connection.close()
  Error.prepareStackTrace = before
  await closed
  t.same(traces, [`Error: close trace\n    at ${frame}`])
})
