import { everyHost, hostOf, type NatsOptions, type ReadyBus, type ThreadAddress } from './bus.ts'

/**
 * Connects a thread of an application's own actors to NATS. The client library is loaded at the first call.
 * @param warn called when the connection is lost or restored, or a message cannot be read or sent as it is
 * @throws {Error} if no server answers, or it refuses the credentials
 */
export async function connectNats(thread: ThreadAddress, options: NatsOptions, warn?: (text: string) => void): Promise<ReadyBus> {
  const [{ NatsBus }, { applicationCodec }, { clientHost, subjectScheme }] = await Promise.all([
    import('./nats/nats-bus.ts'),
    import('./application-codec.ts'),
    import('./subjects/subject.ts')
  ])
  const host = hostOf(thread)
  if (host === everyHost || host === clientHost) throw new RangeError(`the host name ${host} is reserved: choose another`)
  const { cluster = 'actors', ...connection } = options
  return NatsBus.connect({
    ...connection,
    thread,
    scheme: subjectScheme(cluster),
    codec: applicationCodec(warn),
    onStatus: ({ type, detail }) => warn?.(`${type}: ${detail}`),
    onMalformed: error => warn?.(`a message was dropped: ${error.message}`)
  })
}
