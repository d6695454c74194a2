import type { Socket } from 'node:net'

/**
 * Passes all input of a socket to `take`. A stream does more work for each chunk than the bus does for a short message, so chunks
 * are taken where they would enter it. The socket cannot be paused from then on.
 */
export function takeInput(socket: Socket, take: (chunk: Buffer) => void): void {
  const push = socket.push.bind(socket)
  socket.on('data', take).push = (chunk: Buffer | null) => {
    // The stream still gets the end, and input that has to follow what it holds.
    if (chunk === null || socket.readableLength > 0) return push(chunk)
    take(chunk)
    return true
  }
}
