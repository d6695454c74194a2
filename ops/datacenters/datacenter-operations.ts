import { operation } from '../operation.ts'
import { parameter } from '../parameter.ts'
import { json, schema } from '../schema.ts'

const { text, texts, orNull } = schema

const errors = [400, 404]
const datacenter = parameter.requiredText('Name of the datacenter')
const handoverReply = json('Handover', {
  datacenter: text(),
  stands: text('open, handing over or handed over'),
  waits_for: texts(),
  cursor: orNull(text())
})

export const datacenterOperations = {
  handover: operation({
    summary: 'Stop a datacenter from accepting writes, and have it hand over the data that only it has',
    notes: 'Repeat the request with the `cursor` of the last reply until it is null. Then stop its hosts, and remove it.',
    route: 'POST /api/v1/datacenters/:datacenter/handover',
    right: 'operator',
    effect: 'changes',
    audit: 'counted',
    parameters: { datacenter, cursor: parameter.text() },
    reply: handoverReply,
    errors,
    handle: (admin, values) => admin.datacenters.handOver(values.datacenter, values.cursor ?? '')
  }),
  'handover-abort': operation({
    summary: 'Cancel a handover, so that the datacenter accepts writes again',
    route: 'DELETE /api/v1/datacenters/:datacenter/handover',
    right: 'operator',
    effect: 'changes',
    parameters: { datacenter },
    reply: handoverReply,
    errors,
    handle: (admin, values) => admin.datacenters.reopen(values.datacenter)
  }),
  'remove-datacenter': operation({
    summary: 'Remove a datacenter whose hosts are all permanently down; they must not be started again',
    notes:
      'If it was the home of consistent buckets or locks, `heir` names the datacenter that has taken them over. As long as the reply has `waits_for` instead, repeat the request, with its `cursor` if it has one.',
    route: 'POST /api/v1/datacenters/:datacenter/removal',
    right: 'operator',
    effect: 'changes',
    parameters: {
      datacenter,
      accept_loss: parameter.flag(
        'Remove it even if its handover is not complete, or the datacenter that takes over from it is behind'
      ),
      cursor: parameter.text()
    },
    reply: json('Removed', { datacenter: text(), removed: texts() }),
    errors,
    handle: (admin, values) => admin.datacenters.remove(values.datacenter, values.accept_loss, values.cursor)
  })
}
