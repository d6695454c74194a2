import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import type { Socket } from 'node:net'
import { Outbox } from '../../bus/delivery/outbox.ts'
import { LinkOutput } from '../../bus/links/link-output.ts'

/*
 * Loaded with `--import` into each thread of a host. Each message between threads then has a batch and a write to the socket of its
 * own, as in a cluster so large that no two go to the same thread. The receiver may still read several at once.
 */
const { add } = Outbox.prototype
const { message, writeTo } = LinkOutput.prototype
const sockets = new WeakMap<LinkOutput, Socket | undefined>()
let isSending = false

// The threads' bundles have copies of these classes, so the host must not find them.
const { existsSync } = fs
fs.existsSync = path => !String(path).includes('/deploy/bundles/') && existsSync(path)
syncBuiltinESMExports()

Outbox.prototype.add = function (envelope) {
  const isTaken = add.call(this, envelope)
  isSending = true
  this.flush()
  isSending = false
  return isTaken
}

LinkOutput.prototype.writeTo = function (socket) {
  sockets.set(this, socket)
  writeTo.call(this, socket)
}

LinkOutput.prototype.message = function (...parts) {
  message.apply(this, parts)
  const socket = isSending ? sockets.get(this) : undefined
  if (socket?.writable === true) writeTo.call(this, socket)
}
