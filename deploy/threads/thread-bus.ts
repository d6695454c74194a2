import { clientCodecs } from '../../actors/coordinator/wire/request-wire.ts'
import { feedCodecs } from '../../actors/feed/feed-wire.ts'
import { hostCodec } from '../../actors/wire.ts'
import { threadAddressOf } from '../../bus/bus.ts'
import { codecRegistry } from '../../bus/codec.ts'
import { NatsBus } from '../../bus/nats/nats-bus.ts'
import { subjectScheme } from '../../bus/subjects/subject.ts'
import { isAtReserve } from '../../runtime/descriptors.ts'
import type { Log } from '../../runtime/log.ts'
import { logOf } from '../../ops/log/log-parts.ts'
import { serverAccessOf } from '../nats/bus-login.ts'
import { EmbeddedBus } from './embedded-bus.ts'
import type { ThreadEndpoint } from './thread-endpoint.ts'
import type { CommonSettings } from './thread-settings.ts'

export type ThreadBus = NatsBus | EmbeddedBus

/**
 * A thread's connection to the bus between hosts (`a`), or to the account of application clients (`c`).
 * @param endpoint accepts direct links; undefined if the thread accepts none
 */
export async function threadBus(
  settings: CommonSettings,
  thread: string,
  door: 'a' | 'c',
  hostLog: Log,
  endpoint?: ThreadEndpoint
): Promise<ThreadBus> {
  const address = threadAddressOf(settings.host.name, thread)
  if (settings.busPort !== undefined) return new EmbeddedBus(address, settings.busPort)
  const log = logOf(hostLog, 'bus')
  const credentials = door === 'a' ? settings.internal : settings.door
  // Only threads that send a lot are worth connections of their own.
  const isDirect = door === 'a' && (thread.startsWith('data-') || thread.startsWith('api'))
  const bus = await NatsBus.connect({
    ...serverAccessOf(settings, credentials),
    scheme: subjectScheme(settings.host.cluster, door),
    thread: address,
    codec: door === 'a' ? hostCodec() : codecRegistry([...clientCodecs, ...feedCodecs], { plain: false }),
    waitForServer: true,
    ...(isDirect ? { direct: { isFull: () => isAtReserve('links'), reach: address => address, endpoints: settings } } : {}),
    onMalformed: error => log.warn({ error: error.message }, 'a message that could not be decoded was dropped'),
    onStatus: status =>
      log[status.type === 'reconnected' ? 'info' : 'warn']({ bus: door }, `bus ${status.type}: ${status.detail}`)
  })
  endpoint?.admit(bus, door)
  return bus
}
