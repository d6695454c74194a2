import t from 'tap'
import { dataTree, systemTree, workBehaviours } from '../../../actors/tree.ts'
import { autoscaler } from '../../../actors/moves/autoscaler.ts'
import { transferCheck } from '../../../actors/moves/transfer-check.ts'
import { vnode } from '../../../actors/vnode/vnode.ts'
import { eventPublisher } from '../../../api/nats/event-publisher.ts'
import { natsDoor } from '../../../api/nats/nats-door.ts'
import { mainTree } from '../../../deploy/inspection/host-inspector.ts'
import { logOfActors } from '../../../ops/log/log-parts.ts'
import type { ChildSpec } from '../../../runtime/actor.ts'
import { type LogFields, silentLog } from '../../../runtime/log.ts'
import { fits } from '../../patterns.ts'

function kindsOf(spec: ChildSpec): readonly string[] {
  return spec.type === 'actor' ? [spec.behaviour.kind] : spec.children.flatMap(kindsOf)
}

t.test('log parts: every kind of actor → its lines name a part of the host', async t => {
  const others = [...Object.values(workBehaviours), autoscaler, transferCheck, vnode, eventPublisher, natsDoor]
  const kinds = [...[dataTree(undefined), systemTree(), mainTree].flatMap(kindsOf), ...others.map(({ kind }) => kind)]
  let said: LogFields = {}
  const log = logOfActors({ ...silentLog, info: fields => void (said = fields) })
  for (const kind of new Set(kinds)) {
    log.forActors!(kind).info({ keys: 1 }, 'a line')
    fits(t, said, { part: String, keys: 1 })
    if (kind !== 'host-inspector') t.not(said['part'], 'host', `${kind}: add it to ops/log/log-parts.ts`)
  }
})
