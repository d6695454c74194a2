import { jsonTextOf, type JsonMembers, membersOf } from '../../../model/json-text.ts'
import { counted } from '../../../api/wording.ts'
import { isFault } from '../../../model/fault.ts'
import { keyFault } from '../../../model/key.ts'
import { type ImportItem, lineBytesMax } from '../../pairs/import-item.ts'
import { UnreadableForm } from '../../pairs/first-bytes.ts'
import { bytesOfBase64, guessedType, keyText } from '../../text/pair-text.ts'
import { DamagedDump } from '../byte-reader.ts'
import { etcdParts } from './etcd-replies.ts'

export interface EtcdOptions {
  readonly bucket: string
  /** Time to live in seconds for keys whose lease is not in the file; 0 means forever. If undefined, such keys are refused. */
  readonly leaseTtl: number | undefined
}

/**
 * The keys in the output of `etcdctl get -w json`, or of etcd's HTTP interface, as pairs. Keys with a lease expire if the output
 * of `etcdctl lease timetolive -w json` comes before them.
 * @param say called at the end with remarks on what was read
 * @throws {DamagedDump} the export is incomplete
 * @throws {UnreadableForm} the file has another format
 */
export async function* etcdItems(
  chunks: AsyncIterable<Uint8Array>,
  { bucket, leaseTtl }: EtcdOptions,
  say: (remark: string) => void
): AsyncGenerator<ImportItem> {
  /** Time to live in seconds, by lease id. */
  const leases = new Map<string, number>()
  let expired = 0
  let isPartial = false
  for await (const { kind, text } of etcdParts(chunks, lineBytesMax)) {
    if (kind === 'reply') {
      const reply = text === undefined ? undefined : membersIn(text)
      if (reply === undefined) throw new UnreadableForm('it contains JSON that is not an etcd response')
      noteLease(leases, reply)
      isPartial ||= reply.get('more') === 'true'
      continue
    }
    const members = text === undefined ? undefined : membersIn(text)
    const key = bytesIn(members, 'key')
    const value = bytesIn(members, 'value')
    if (members === undefined || key === undefined || value === undefined) {
      yield {
        key: undefined,
        why: 'an etcd key-value pair is damaged, or is larger than Carillon can store',
        code: 'unsupported'
      }
      continue
    }
    const lease = numberIn(members, 'lease')
    const ttl = lease === undefined || lease === '0' ? undefined : (leases.get(lease) ?? leaseTtl ?? null)
    const wrong = keyFault(key.length)?.detail ?? (ttl === null ? leaseText(lease!) : undefined)
    if (ttl === null || wrong !== undefined) yield { key: keyText(key), why: wrong!, code: 'unsupported' }
    else if (ttl === -1) expired += 1
    else yield { pair: { bucket, key, value, contentType: guessedType(value), ttl } }
  }
  if (expired > 0) say(`${counted(expired, 'key')} had expired`)
  if (isPartial) throw new DamagedDump('the etcd export does not contain all keys: export again without --limit')
}

function noteLease(leases: Map<string, number>, reply: JsonMembers): void {
  const id = numberIn(reply, 'id') ?? numberIn(reply, 'ID')
  const ttl = Number(numberIn(reply, 'ttl') ?? numberIn(reply, 'TTL'))
  // A lease with less than a second left reports 0, which would mean forever in Carillon.
  if (id !== undefined && Number.isSafeInteger(ttl)) leases.set(id, ttl < 0 ? -1 : Math.max(1, ttl))
}

function leaseText(lease: string): string {
  const name = /^\d{1,20}$/.test(lease) ? BigInt(lease).toString(16) : lease.slice(0, 40)
  return `the key expires with the lease ${name}, whose time to live is not in the file: put the output of “etcdctl lease timetolive ${name} -w json” before the keys, or give --lease-ttl`
}

function membersIn(text: string): JsonMembers | undefined {
  const json = jsonTextOf(Buffer.from(text))
  const members = isFault(json) ? json : membersOf(json, 'a reply')
  return isFault(members) ? undefined : members
}

/** etcd omits empty fields. */
function bytesIn(members: JsonMembers | undefined, name: string): Buffer | undefined {
  const raw = members?.get(name) ?? '""'
  return /^"[^"\\]*"$/.test(raw) ? bytesOfBase64(raw.slice(1, -1)) : undefined
}

/**
 * Returns a number as text, since it may need 64 bits. The HTTP interface writes it as a string, and other programs may have
 * added a decimal point.
 */
function numberIn(members: JsonMembers, name: string): string | undefined {
  return members.get(name)?.replace(/^"?(.*?)(?:\.0*)?"?$/s, '$1')
}
