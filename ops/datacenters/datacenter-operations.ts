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
    summary: 'Close a datacenter to writes, and have it hand over what it alone has',
    notes: 'Repeat the request with the `cursor` of the last reply until that is null. Then stop its hosts, and remove it.',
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
    summary: 'Cancel a handover, so that the datacenter takes writes again',
    route: 'DELETE /api/v1/datacenters/:datacenter/handover',
    right: 'operator',
    effect: 'changes',
    parameters: { datacenter },
    reply: handoverReply,
    errors,
    handle: (admin, values) => admin.datacenters.reopen(values.datacenter)
  }),
  'remove-datacenter': operation({
    summary: 'Remove a datacenter whose hosts are all down for good; they must not come back',
    notes:
      'If it decided consistent buckets or locks, `heir` names the datacenter that does so now. While the reply has `waits_for` instead, repeat the request, with its `cursor` if it has one.',
    route: 'POST /api/v1/datacenters/:datacenter/removal',
    right: 'operator',
    effect: 'changes',
    parameters: {
      datacenter,
      accept_loss: parameter.flag('Remove it even if its handover is not complete, or its heir is behind'),
      cursor: parameter.text()
    },
    reply: json('Removed', { datacenter: text(), removed: texts() }),
    errors,
    handle: (admin, values) => admin.datacenters.remove(values.datacenter, values.accept_loss, values.cursor)
  })
}
