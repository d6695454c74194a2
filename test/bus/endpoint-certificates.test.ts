import { once } from 'node:events'
import { connect } from 'node:net'
import { connect as connectTls, type SecureVersion } from 'node:tls'
import t from 'tap'
import { Endpoint } from '../../bus/links/endpoint.ts'
import { issue, type Issued } from '../deploy/certificate-files.ts'

/** Logs in at the endpoint. @returns whether it answered a PING; false if it closed the connection */
async function isAnswered(port: number, ca: string, shown: Issued | undefined, maxVersion: SecureVersion): Promise<boolean> {
  const plain = connect({ port, host: '127.0.0.1' }).on('error', () => {})
  await once(plain, 'data')
  const socket = connectTls({ socket: plain, host: '127.0.0.1', ca, cert: shown?.cert, key: shown?.key, maxVersion })
  socket.write('CONNECT {}\r\nPING\r\n')
  const answer = await new Promise<string>(resolve => {
    socket.on('data', chunk => resolve(String(chunk))).on('error', () => {})
    socket.once('close', () => resolve(''))
  })
  socket.destroy()
  return answer.includes('PONG')
}

t.test('I25: a direct link that requires certificates → only one signed by the cluster’s authority is answered', async t => {
  const own = await issue(t, '127.0.0.1')
  const [signed, foreign] = [await issue(t, 'client', 60, own), await issue(t, 'client')]
  const errors: string[] = []
  const onError = ({ message }: Error): void => void errors.push(message)
  const endpoint = await Endpoint.open({ name: 'a', bindHost: '127.0.0.1', port: 0, tls: own, asksCertificates: true, onError })
  t.teardown(() => endpoint.close())
  endpoint.admit({ credentials: undefined, subject: 'x', isInbox: () => false, isOpen: () => false, take: () => {} })
  for (const version of ['TLSv1.2', 'TLSv1.3'] as const) {
    t.equal(await isAnswered(endpoint.port, own.ca, signed, version), true, `${version}, its own authority`)
    t.equal(await isAnswered(endpoint.port, own.ca, foreign, version), false, `${version}, another authority`)
    t.equal(await isAnswered(endpoint.port, own.ca, undefined, version), false, `${version}, no certificate`)
  }
  t.match(errors.join(), /the client certificate of a direct link was refused/)
})
