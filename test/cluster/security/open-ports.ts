import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { createConnection } from 'node:net'

export interface OpenPort {
  readonly address: string
  readonly port: number
}

/** State of a socket that accepts connections. */
const listening = '0A'
const answerMsMax = 400

/** Processes that this one has started. Linux only. */
export function ownChildren(): readonly number[] {
  const pids = readdirSync('/proc').filter(name => /^\d+$/.test(name))
  return pids.filter(pid => statusOf(pid).includes(`\nPPid:\t${process.pid}\n`)).map(Number)
}

/** A process may end in the meantime. */
function statusOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/status`, 'utf8')
  } catch {
    return ''
  }
}

/** Every TCP port at which a process accepts IPv4 connections. Linux only. */
export function openPortsOf(pid: number): readonly OpenPort[] {
  const folder = `/proc/${pid}/fd`
  const sockets = new Set(readdirSync(folder).map(fd => (existsSync(`${folder}/${fd}`) ? linkOf(`${folder}/${fd}`) : '')))
  const lines = readFileSync(`/proc/${pid}/net/tcp`, 'utf8').trim().split('\n').slice(1)
  return lines.flatMap(line => {
    const [, local = '', , state, , , , , , inode] = line.trim().split(/\s+/)
    if (state !== listening || !sockets.has(`socket:[${inode}]`)) return []
    const [host = '', port = ''] = local.split(':')
    return { address: Buffer.from(host, 'hex').reverse().join('.'), port: Number.parseInt(port, 16) }
  })
}

/** A descriptor may be closed in the meantime. */
function linkOf(path: string): string {
  try {
    return readlinkSync(path)
  } catch {
    return ''
  }
}

/** What a port says to a caller who sends this text, until it closes the connection or says nothing for a while. */
export function saidTo(text: string, { address, port }: OpenPort): Promise<string> {
  return new Promise(resolve => {
    let said = ''
    const socket = createConnection(port, address, () => socket.write(text))
    socket.setTimeout(answerMsMax, () => socket.destroy())
    socket.on('data', data => void (said += data.toString('latin1')))
    socket.on('error', () => {})
    socket.on('close', () => resolve(said))
  })
}
