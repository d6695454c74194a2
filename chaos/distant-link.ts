import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { endProcess } from '../deploy/host-process.ts'
import type { Stage } from './scenario.ts'

/** Like a router, the link drops a packet that would wait longer than this for its turn. */
const queueMsMax = 200

/**
 * Carries IP packets between TUN devices, one for each host. It is in Python because Node has no ioctl. Each line of input sets
 * the rate in bytes per second, and is answered with the bytes that have arrived from each datacenter.
 */
const relay = `
import collections, fcntl, json, os, select, socket, struct, sys, time
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454ca, 0x1, 0x1000
given = json.loads(sys.argv[1])
device_at, dc_of, rate = {}, {}, 0
for end in given['ends']:
    device = os.open('/dev/net/tun', os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH22x', end['device'].encode(), IFF_TUN | IFF_NO_PI))
    device_at[socket.inet_aton(end['address'])] = device
    dc_of[device] = end['dc']
in_flight = {dc: collections.deque() for dc in dc_of.values()}
busy_until, carried = dict.fromkeys(in_flight, 0), dict.fromkeys(in_flight, 0)

def accept(dc, packet, now):
    target = device_at.get(packet[16:20])
    if target is None or rate == 0 or busy_until[dc] - now > given['queueSeconds']:
        return
    busy_until[dc] = max(busy_until[dc], now) + len(packet) / rate
    in_flight[dc].append((busy_until[dc] + given['delaySeconds'], target, packet))

while True:
    waits = [max(0, packets[0][0] - time.monotonic()) for packets in in_flight.values() if packets]
    for source in select.select([sys.stdin, *dc_of], [], [], min(waits, default=None))[0]:
        if source is sys.stdin:
            rate = float(sys.stdin.readline() or sys.exit())
            print(json.dumps(carried), flush=True)
        else:
            accept(dc_of[source], os.read(source, 65536), time.monotonic())
    for dc, packets in in_flight.items():
        while packets and packets[0][0] <= time.monotonic():
            _, target, packet = packets.popleft()
            carried[dc] += os.write(target, packet)
`

/** The one link that all hosts of two datacenters share. Clients do not cross it. Make one call at a time. */
export interface DistantLink {
  readonly bytesPerSecond: number
  /** Sets the rate of each direction. 0 cuts the link. */
  setRate(bytesPerSecond: number): Promise<void>
  /** Bytes that have crossed from a datacenter so far, with the headers of IP and TCP. */
  bytesFrom(dc: string): Promise<number>
}

/**
 * Puts a link with a delay and a rate between the datacenters, until the run ends. It is cut at first. It carries packets, so TCP
 * reacts as on a real link, and it does not need netem, which many kernels lack.
 */
export async function insertDistantLink({ cluster, report }: Stage, roundTripMs: number): Promise<DistantLink> {
  const ends = cluster.hosts.map(({ place: { number, address, dc } }) => ({ number, address, dc, device: `far${number}` }))
  const given = { ends, delaySeconds: roundTripMs / 2 / 1000, queueSeconds: queueMsMax / 1000 }
  const child = spawn('python3', ['-c', relay, JSON.stringify(given)], { stdio: ['pipe', 'pipe', 'inherit'] })
  report.onEnd(() => endProcess(child, 'SIGKILL'))
  // The next answer reports that the relay has ended.
  child.stdin.on('error', () => {})
  const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  let rate = 0
  const exchange = async (): Promise<Record<string, number>> => {
    child.stdin.write(`${rate}\n`)
    const answer = await answers.next()
    if (answer.done === true) throw new Error('the relay between the datacenters has ended: see its output above')
    return JSON.parse(answer.value) as Record<string, number>
  }
  // The devices exist once the relay answers.
  await exchange()
  for (const { number, dc, device } of ends) {
    const distant = ends.filter(end => end.dc !== dc).map(end => end.number)
    await cluster.network!.divert(number, distant, device)
  }
  return {
    get bytesPerSecond() {
      return rate
    },
    async setRate(bytesPerSecond) {
      rate = bytesPerSecond
      await exchange()
    },
    bytesFrom: async dc => (await exchange())[dc]!
  }
}
