import type { Clock } from '../../runtime/time/clock.ts'
import { forTerminal, type Terminal } from '../terminal.ts'

/** Progress of long-running work. */
export interface ProgressFigures {
  /** Completed part of `total`, in the same unit. */
  readonly doneUnits: number
  /** e.g. `12,000 stored, 3 refused`. */
  readonly text: string
}

export interface Progress {
  /** Prints a line for people above the bar. */
  say(line: string): void
  /** Prints the final state, and stops. */
  end(): Promise<void>
}

const barIntervalMs = 250
const lineIntervalMs = 5_000

/**
 * Shows progress on standard error: a bar on a screen (a running line if the total is unknown), otherwise a line every five
 * seconds.
 * @param totalUnits 0 if it is unknown
 */
export async function startProgress(
  terminal: Terminal,
  title: string,
  totalUnits: number,
  figures: () => ProgressFigures
): Promise<Progress> {
  if (terminal.errors.columns === 0) return progressAsLines(terminal, title, figures)
  const { default: progress } = await import('cli-progress')
  const bar = new progress.SingleBar({
    format: totalUnits > 0 ? `${title} {bar} {percentage} %  {text}` : `${title}  {text}`,
    barsize: Math.max(10, Math.min(40, terminal.errors.columns - 60)),
    barCompleteChar: '█',
    barIncompleteChar: '░',
    hideCursor: true,
    linewrap: false,
    // Redrawing, stopping and clean-up are done here.
    fps: 20,
    gracefulExit: false,
    stream: process.stderr
  })
  bar.start(Math.max(1, totalUnits), 0, { text: '' })
  const redraw = (): void => {
    const { doneUnits, text } = figures()
    bar.update(Math.min(doneUnits, Math.max(1, totalUnits)), { text })
  }
  const stop = every(terminal.clock, barIntervalMs, redraw)
  return {
    say(line) {
      process.stderr.write(`\r\u001b[K${forTerminal(line)}\n`)
    },
    async end() {
      stop()
      redraw()
      bar.stop()
    }
  }
}

function progressAsLines(terminal: Terminal, title: string, figures: () => ProgressFigures): Progress {
  let writing: Promise<void> = Promise.resolve()
  const say = (line: string): void => {
    writing = writing.then(() => terminal.errors.write(`${line}\n`))
  }
  const stop = every(terminal.clock, lineIntervalMs, () => say(`${title}: ${figures().text}`))
  return {
    say,
    async end() {
      stop()
      await writing
    }
  }
}

function every(clock: Clock, intervalMs: number, run: () => void): () => void {
  let timer = clock.after(intervalMs, tick)
  function tick(): void {
    run()
    timer = clock.after(intervalMs, tick)
  }
  return () => timer.cancel()
}
