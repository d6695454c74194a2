import t from 'tap'
import { fits } from '../../patterns.ts'
import { type HttpRig, httpRig, problemOf } from './http-rig.ts'

const paths = ['/api/v1/store/k', '/api/v1/buckets/default/keys/k']

async function etagOf({ ask }: HttpRig): Promise<string> {
  return String((await ask('GET', paths[0]!)).headers['etag'])
}

t.test('read with If-None-Match: single ETags and lists → compared weakly', async t => {
  const rig = await httpRig(t)
  await rig.ask('PUT', paths[0]!, { value: 1 })
  const etag = await etagOf(rig)
  const matching = [
    etag,
    `W/${etag}`,
    '*',
    ` ${etag} `,
    `"x", W/${etag}`,
    `"a,b",,W/"c" ,${etag}`,
    `"a,${etag.slice(1)}, ${etag}`
  ]
  const notMatching = [
    '"x"',
    'W/"x"',
    '',
    ',',
    `"a,${etag.slice(1, -1)},b"`,
    etag.replaceAll('"', ''),
    `w/${etag}`,
    `"unclosed, ${etag.slice(1)}`
  ]
  for (const path of paths) {
    for (const method of ['GET', 'HEAD']) {
      for (const condition of matching) {
        const answer = await rig.ask(method, path, undefined, { 'if-none-match': condition })
        t.equal(answer.statusCode, 304, `${method} ${condition}`)
        t.equal(answer.body, '')
        t.equal(answer.headers['etag'], etag)
      }
      for (const condition of notMatching)
        t.equal(
          (await rig.ask(method, path, undefined, { 'if-none-match': condition })).statusCode,
          200,
          `${method} ${condition}`
        )
    }
  }
})

t.test('read with If-Match: single ETags and lists → compared strongly, and before If-None-Match', async t => {
  const rig = await httpRig(t)
  await rig.ask('PUT', paths[0]!, { value: 1 })
  const etag = await etagOf(rig)
  for (const path of paths) {
    const status = async (headers: Record<string, string>) => (await rig.ask('GET', path, undefined, headers)).statusCode
    for (const condition of [etag, '*', `"x", ${etag}`]) t.equal(await status({ 'if-match': condition }), 200, condition)
    for (const condition of [`W/${etag}`, `"x", W/${etag}`, '"x"', ''])
      t.equal(await status({ 'if-match': condition }), 412, condition)
    t.equal(await status({ 'if-match': '"x"', 'if-none-match': etag }), 412)
    t.equal(await status({ 'if-match': etag, 'if-none-match': `W/${etag}` }), 304)
  }
})

t.test('write with If-Match: the current ETag is not listed, or the header is malformed → 412 with the current ETag', async t => {
  const rig = await httpRig(t)
  await rig.ask('PUT', paths[0]!, { value: 1 })
  const etag = await etagOf(rig)
  for (const condition of [
    `W/${etag}`,
    '"33a64df551425fcc55e4d42a148795d9f25f89d4"',
    '"a b"',
    'x',
    '""',
    '',
    ',',
    '"1", W/"2"',
    `*, "1"`
  ]) {
    for (const path of paths) {
      for (const method of ['PUT', 'DELETE']) {
        const answer = await rig.ask(method, path, method === 'PUT' ? { value: 2 } : undefined, { 'if-match': condition })
        fits(t, problemOf(answer), { status: 412, etag, outcome: 'refused' }, `${method} ${condition}`)
        t.equal(answer.headers['etag'], etag)
      }
    }
  }
  t.equal(await etagOf(rig), etag)
  const weak = await rig.ask('PUT', paths[0]!, { value: 2 }, { 'if-match': `W/${etag}` })
  fits(t, problemOf(weak), { detail: /no strong ETag.*without W\// })
})

t.test('write with If-Match: the current ETag is listed among others → written', async t => {
  const rig = await httpRig(t)
  await rig.ask('PUT', paths[0]!, { value: 0 })
  const seen = [await etagOf(rig)]
  for (let value = 1; value <= 3; value++) {
    const condition = ['"1"', ...seen, '"foreign"'].join(', ')
    t.equal((await rig.ask('PUT', paths[0]!, { value }, { 'if-match': condition })).statusCode, 201)
    t.equal((await rig.ask('GET', paths[0]!)).json().value, value)
    seen.push(await etagOf(rig))
  }
  t.equal((await rig.ask('DELETE', paths[1]!, undefined, { 'if-match': seen.slice(0, -1).join() })).statusCode, 412)
  t.equal((await rig.ask('DELETE', paths[1]!, undefined, { 'if-match': seen.join() })).statusCode, 204)
  t.equal(
    (await rig.ask('DELETE', paths[1]!, undefined, { 'if-match': seen.join() })).statusCode,
    412,
    'the key has been deleted'
  )
})

t.test('write with If-None-Match: the current ETag is listed → 412; otherwise → it replaces the current value', async t => {
  const rig = await httpRig(t)
  const put = (value: unknown, condition: string, path = paths[0]!) =>
    rig.ask('PUT', path, path === paths[0] ? { value } : value, { 'if-none-match': condition })
  t.equal((await put(0, '"1a", "foreign"')).statusCode, 201, 'the key has no value')
  const first = await etagOf(rig)
  for (const condition of [first, `W/${first}`, `"x", ${first}`]) {
    for (const path of paths) {
      fits(t, problemOf(await put(1, condition, path)), {
        status: 412,
        etag: first,
        outcome: 'refused',
        detail: /matches If-None-Match/
      })
      t.equal((await rig.ask('DELETE', path, undefined, { 'if-none-match': condition })).statusCode, 412)
    }
  }
  t.equal((await put(2, '"1a", W/"foreign"')).statusCode, 201)
  const { value, siblings } = (await rig.ask('GET', paths[0]!)).json()
  t.same([value, siblings], [2, undefined], 'it replaces the earlier value')
  for (const condition of [(await etagOf(rig)).replaceAll('"', ''), '', ',', '*, "1"', '"1'])
    fits(t, problemOf(await put(3, condition)), { status: 400, detail: /ETags in quotes/ }, condition)
  t.equal((await rig.ask('DELETE', paths[0]!, undefined, { 'if-none-match': first })).statusCode, 204)
  t.equal((await rig.ask('DELETE', paths[0]!, undefined, { 'if-none-match': first })).statusCode, 204, 'the key has been deleted')
  t.equal((await put(4, first)).statusCode, 201)
})

t.test('HEAD: refused → the reason is in the header Carillon-Error', async t => {
  const { ask } = await httpRig(t)
  const error = async (path: string) => String((await ask('HEAD', path)).headers['carillon-error'])
  t.match(await error('/api/v1/buckets/default/keys/none'), /^not_found: ./)
  t.match(await error(`${paths[0]}?r=99`), /^bad_request: .*99/)
  t.match(await error(`${paths[0]}?%C3%BC=1`), /^bad_request: the parameter "\?" is unknown/)
  t.equal((await ask('GET', `${paths[0]}?r=99`)).headers['carillon-error'], undefined)
})
