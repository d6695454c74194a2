import { type Fault, fault } from './fault.ts'

export const shortageText =
  'the process has too few free file descriptors: close files or connections, or raise its limit (ulimit -n), and try again'

/** For a request that has not begun. */
export const shortageFault: Fault = fault('unavailable', shortageText, { outcome: 'refused' })

/** Whether a call failed because the process or the system has reached its limit of open files. That says nothing about the file. */
export function isShortage(error: unknown): boolean {
  const code = (error as { readonly code?: unknown } | undefined)?.code
  return code === 'EMFILE' || code === 'ENFILE'
}
