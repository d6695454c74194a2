// Stands in for curl on machines without it. It knows the options that the manual's examples use, and refuses others.
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    request: { type: 'string', short: 'X' },
    header: { type: 'string', short: 'H', multiple: true },
    data: { type: 'string', short: 'd' },
    'data-binary': { type: 'string' },
    include: { type: 'boolean', short: 'i' },
    output: { type: 'string', short: 'o' },
    'write-out': { type: 'string', short: 'w' },
    silent: { type: 'boolean', short: 's' },
    'show-error': { type: 'boolean', short: 'S' }
  }
})
const [address = ''] = positionals
const body = values.data ?? values['data-binary'] ?? null
const headers = new Headers(body === null ? {} : { 'content-type': 'application/x-www-form-urlencoded' })
for (const line of values.header ?? []) {
  const [name = '', ...value] = line.split(':')
  headers.set(name, value.join(':'))
}
const method = values.request ?? (body === null ? 'GET' : 'POST')
const reply = await fetch(address.startsWith('http://') ? address : `http://${address}`, { method, headers, body })

const head = [`HTTP/1.1 ${reply.status} ${reply.statusText}`, ...[...reply.headers].map(header => header.join(': '))]
const text = (values.include === true ? `${head.join('\r\n')}\r\n\r\n` : '') + (await reply.text())
if (values.output === undefined) process.stdout.write(text)
else writeFileSync(values.output, text)
process.stdout.write((values['write-out'] ?? '').replaceAll('\\n', '\n').replaceAll('%{http_code}', `${reply.status}`))
