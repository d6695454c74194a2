/** Interval between two updates. A busy machine may delay one, and a terminal should never be still for two seconds. */
const everyMs = 1_500
/** In a pipe or a file, the line of a step is repeated at every so many updates. */
const updatesPerLine = 20

/**
 * Shows the current step of `work` and how long it has taken. Updates a single line on a terminal. Elsewhere it prints a line
 * for each step, and repeats it twice a minute.
 * @param what the first step; it is shown only if it takes longer than the interval
 * @param {(step: (what: string) => void) => Promise<T>} work calls `step` at the start of each further step
 * @returns {Promise<T>}
 * @template T
 */
export async function withProgress(what, work, output = process.stdout) {
  let current = what
  let sinceMs = performance.now()
  let updates = 0
  const print = () => {
    if (!output.isTTY && updates++ % updatesPerLine !== 0) return
    const line = `  ${current}: ${Math.round((performance.now() - sinceMs) / 1000)} s`
    // The carriage return makes the next text overwrite this line.
    output.write(output.isTTY ? `\u001b[K${line.slice(0, (output.columns ?? 80) - 1)}\r` : `${line}\n`)
  }
  const timer = setInterval(print, everyMs)
  const clear = () => output.isTTY && output.write('\u001b[K')
  try {
    return await work(next => {
      clear()
      current = next
      updates = 0
      sinceMs = performance.now()
    })
  } finally {
    clearInterval(timer)
    clear()
  }
}
