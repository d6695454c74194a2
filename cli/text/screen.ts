import type { ReadStream, WriteStream } from 'node:tty'

/** A full-screen terminal display that can be redrawn and reads single key presses. */
export interface Screen {
  readonly columns: number
  readonly rows: number
  /**
   * Switches the terminal to an empty screen.
   * @param onKey receives each key, and '' when the size has changed
   * @returns an idempotent function that restores the terminal
   */
  open(onKey: (key: string) => void): () => void
  /** Replaces what is shown. */
  draw(lines: readonly string[]): void
}

const escape = '\u001b['
/** Switches to the alternate screen, hides the cursor and turns off line wrapping. */
const enter = `${escape}?1049h${escape}?25l${escape}?7l`
const leave = `${escape}?7h${escape}?25h${escape}?1049l`

/** @returns undefined unless the process runs in a terminal that supports a full-screen display */
export function processScreen(input: ReadStream, output: WriteStream, isDumb: boolean): Screen | undefined {
  if (!input.isTTY || !output.isTTY || isDumb) return undefined
  return {
    get columns() {
      return output.columns || 80
    },
    get rows() {
      return output.rows || 24
    },
    open(onKey) {
      const onData = (bytes: Buffer): void => onKey(bytes.toString('utf8'))
      const onResize = (): void => onKey('')
      let isOpen = true
      const close = (): void => {
        if (!isOpen) return
        isOpen = false
        process.off('exit', close)
        output.off('resize', onResize)
        input.off('data', onData)
        input.setRawMode(false)
        input.pause()
        output.write(leave)
      }
      // Restore the terminal even if an error ends the process.
      process.once('exit', close)
      output.on('resize', onResize)
      input.setRawMode(true)
      input.on('data', onData)
      output.write(enter)
      return close
    },
    draw(lines) {
      // To avoid flicker, overwrite each line and erase the rest of it.
      output.write(
        `${escape}H${lines
          .slice(0, output.rows || 24)
          .map(line => `${line}${escape}K`)
          .join('\r\n')}${escape}J`
      )
    }
  }
}
