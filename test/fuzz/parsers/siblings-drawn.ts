import { type CausalContext, emptyContext, withCounter, withDot } from '../../../model/causal-context.ts'
import { encodeLog } from '../../../model/mergeable/mutation-log.ts'
import type { Sibling, Siblings } from '../../../model/versions/siblings.ts'
import { deflated } from '../../../model/versions/value-coding.ts'
import { vnodeIdOf } from '../../../model/versions/version-vector.ts'
import type { Draw } from '../draw.ts'

/** As hosts store them: plain values, parts of mergeable values, ballots, and compressed ones. */
const types = [
  '',
  'application/json',
  'text/plain; charset=utf-8',
  'image/png',
  '\x02t',
  '\x02e',
  '\x02v',
  '\x02i',
  '\x02l',
  '\x02x',
  '\x031z;j',
  '\x032!'
]

export function drawnContext(draw: Draw, entriesMax = 4): CausalContext {
  let context = emptyContext
  for (let left = draw.below(entriesMax + 1); left > 0; left--) {
    const vnode = vnodeIdOf(draw.whole(2 ** 32 - 1), draw.whole(2 ** 19 - 1))
    const counter = Math.max(1, draw.whole())
    context = draw.chance(0.5) ? withCounter(context, vnode, counter) : withDot(context, vnode, counter)
  }
  return context
}

export function drawnSiblings(draw: Draw): Siblings {
  const context = drawnContext(draw)
  const versions: Sibling[] = []
  for (const dots of [context.vector, context.cloud])
    for (let at = 0; at < dots.length; at += 2)
      if (draw.chance(0.7)) versions.push({ vnode: dots[at]!, counter: dots[at + 1]!, ...drawnValue(draw) })
  versions.sort((a, b) => a.vnode - b.vnode || a.counter - b.counter)
  return { context, versions }
}

function drawnValue(draw: Draw): Omit<Sibling, 'vnode' | 'counter'> {
  const contentType = draw.pick(types)
  const value = contentType === '\x02l' ? logOf(draw) : contentType.startsWith('\x02') ? partOf(draw) : draw.bytes(2_048)
  const stored = (draw.chance(0.1) ? deflated({ value: Buffer.concat([value, Buffer.alloc(300)]), contentType }) : undefined) ?? {
    value,
    contentType
  }
  const expiresMs = draw.chance(0.2) ? 1 + draw.whole(4e12) : 0
  return { ...stored, modifiedMs: draw.whole(4e12), expiresMs, tombstone: draw.chance(0.1) }
}

/** A part of a mergeable value. */
function partOf(draw: Draw): Buffer {
  const content = draw.pick<unknown>([1, [1, {}], [5, { 'abc*1': [7, 3] }], [5, {}, 1, 2], 'x', { a: [1] }, null, [[]]])
  return Buffer.from(JSON.stringify(draw.chance(0.5) ? [content] : [content, draw.text(1)]))
}

/** A log in which some mutations are repeated. */
function logOf(draw: Draw): Uint8Array {
  const log = Array.from({ length: draw.below(5) }, (_, position) => {
    const id = { client: draw.below(2), number: draw.below(2), digits: 1 }
    return { ...id, position, fingerprint: 7, vnode: draw.whole(), first: 0, last: draw.whole(), increments: [0, -draw.whole()] }
  })
  return encodeLog(log)
}
