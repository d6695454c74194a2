// Loaded before a host's own code, in each of its threads. It shifts the wall clock by the offset in the file named by
// CHAOS_CLOCK, like libfaketime. The monotonic clock is not affected, as when a real clock is set.
import { readFileSync } from 'node:fs'

const file = process.env['CHAOS_CLOCK'] ?? ''
const pollMs = 100
const trueNow = Date.now.bind(Date)
let offsetMs = 0

function readOffset(): void {
  try {
    offsetMs = Number(readFileSync(file, 'utf8')) || 0
  } catch {
    offsetMs = 0
  }
}

readOffset()
setInterval(readOffset, pollMs).unref()
Date.now = () => trueNow() + offsetMs
