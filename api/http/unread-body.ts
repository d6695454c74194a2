import type { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'

/** Most bytes of a refused body that are read and discarded. The connection of a longer one is closed. */
export const discardedBytesMax = 64 * 1024 * 1024
/** Time limit for discarding a body; shorter than the timeout of a whole request. */
const discardMsMax = 25_000
/** Discarding stops if no byte arrives for this long. */
const discardIdleMs = 2_000

/**
 * A refusal is often sent before the request's body has arrived completely. If the connection closed right then, the client's
 * system would discard the reply along with its unsent data. So the reply is sent at once, but ends only after the body is read.
 * @see RFC 9112, section 9.6
 */
export function readRefusedBodies(app: FastifyInstance): void {
  app.addHook('onSend', (request, reply, payload, done) => {
    const { raw } = request
    if (!isUnread(raw) || request.method === 'HEAD' || !(typeof payload === 'string' || Buffer.isBuffer(payload))) {
      done(null, payload)
      return
    }
    const answer = Buffer.from(payload as string)
    const length = Number(raw.headers['content-length'])
    if (!(length <= discardedBytesMax)) reply.header('connection', 'close')
    reply.header('content-length', answer.length)
    const breakOff = (): void => void reply.raw.once('finish', () => raw.destroy())
    done(null, Readable.from(answerThenRest(answer, raw, breakOff), { objectMode: false }))
  })
}

function isUnread(raw: IncomingMessage): boolean {
  const { 'content-length': length, 'transfer-encoding': transfer } = raw.headers
  return ((length !== undefined && length !== '0') || transfer !== undefined) && !raw.complete && !raw.readableEnded
}

async function* answerThenRest(answer: Buffer, raw: IncomingMessage, breakOff: () => void): AsyncGenerator<Buffer> {
  yield answer
  if (!(await isDiscarded(raw))) breakOff()
}

/** @returns whether the whole body was read */
function isDiscarded(raw: IncomingMessage): Promise<boolean> {
  if (raw.readableEnded || raw.destroyed) return Promise.resolve(true)
  return new Promise(resolve => {
    let size = 0
    const onData = (piece: Buffer): void => {
      size += piece.length
      if (size > discardedBytesMax) finish(false)
      else idle.refresh()
    }
    const onEnd = (): void => finish(true)
    const finish = (isComplete: boolean): void => {
      clearTimeout(idle)
      clearTimeout(whole)
      raw.off('data', onData).off('end', onEnd).off('close', onEnd)
      resolve(isComplete)
    }
    const idle = setTimeout(finish, discardIdleMs, false)
    const whole = setTimeout(finish, discardMsMax, false)
    raw.on('data', onData).on('end', onEnd).on('close', onEnd).resume()
  })
}
