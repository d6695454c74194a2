import type { AuditKind } from '../../model/audit/audit-note.ts'
import { limits } from '../../model/limits.ts'
import { fittingRows } from '../list-page.ts'
import { operation } from '../operation.ts'
import { parameter, takingNumbers } from '../parameter.ts'
import { askedHost, json, schema } from '../schema.ts'
import type { AuditShown } from './audit.ts'

const { text, texts, whole, flag, choice, object, objects, orNull } = schema

export const auditKinds: readonly AuditKind[] = ['act', 'refusal']
export const auditEntriesDefault = 100

export const auditOperations = {
  audit: operation({
    summary: 'Operator actions and refused credentials on all hosts, newest first',
    route: 'GET /api/v1/audit',
    right: 'operator',
    effect: 'reads',
    parameters: takingNumbers({
      host: parameter.hostOrAll(),
      since: parameter.text('Age of the oldest entry: a duration such as 10m, or a time in ISO 8601'),
      until: parameter.text('Age of the newest entry'),
      kind: parameter.choice(auditKinds, ''),
      text: parameter.text('Text that the entry contains, ignoring case'),
      limit: parameter.whole(1, limits.auditEntriesShownMax, auditEntriesDefault)
    }),
    reply: json('Entries', {
      entries: objects({
        at: text(),
        host: text('The host that received the request'),
        kind: choice(auditKinds),
        door: text(),
        act: text('What was asked for'),
        arguments: object(),
        outcome: text('`done`, or the code of the error'),
        address: orNull(text('Address of the client, if it is known')),
        identity: choice(['token', 'certificate', 'none']),
        user: orNull(text()),
        count: whole('Number of identical entries that this one represents'),
        first: text('Time of the first of them')
      }),
      more: flag('Whether older entries were left out'),
      hosts: objects(askedHost)
    }),
    errors: [400, 404],
    async handle(admin, search, { door }): Promise<AuditShown> {
      const found = await admin.audit.search(search)
      const entries = door === 'nats' ? fittingRows(found.entries) : found.entries
      return { ...found, entries, more: found.more || entries.length < found.entries.length }
    }
  }),
  'audit-check': operation({
    summary: 'Check whether the audit files have been modified',
    route: 'GET /api/v1/audit/check',
    right: 'operator',
    effect: 'reads',
    parameters: { host: parameter.hostOrAll() },
    reply: json('Result', {
      intact: flag('Whether all hosts answered and found no fault'),
      hosts: objects({ ...askedHost, entries: whole(), faults: texts() })
    }),
    errors: [404],
    handle: (admin, { host }) => admin.audit.check(host)
  })
}
