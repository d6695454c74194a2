import { printable } from '../../api/wording.ts'
import { isFault, type Fault } from '../../model/fault.ts'
import { WorkFailure } from '../../ops/work-failure.ts'
import { UsageError } from '../terminal.ts'

/** An error as people read it: what happened, with its figures. The stack is added only if it is a bug in Carillon. */
export function sentenceOf(error: unknown): string {
  if (error instanceof UsageError || error instanceof WorkFailure) return printable(error.message)
  const fault = faultOf(error)
  if (fault !== undefined) return faultSentence(fault)
  if (!(error instanceof Error)) return printable(String(error))
  if (error.name === 'ConfigurationError' || isSystemError(error)) return printable(error.message)
  return printable(error.stack ?? error.message)
}

/** The fault that an error carries, if any. */
export function faultOf(error: unknown): Fault | undefined {
  if (typeof error !== 'object' || error === null || !('fault' in error)) return undefined
  return isFault(error.fault) ? error.fault : undefined
}

/** The detail, followed by the figures, outcome and code that it does not mention. */
export function faultSentence({ code, detail, needed, answered, limit, size, outcome, requestId }: Fault): string {
  const figures: string[] = [code]
  if (needed !== undefined) figures.push(`needed ${needed}`)
  if (answered !== undefined) figures.push(`answered ${answered}`)
  if (limit !== undefined) figures.push(`limit ${limit}`)
  if (size !== undefined) figures.push(`size ${size}`)
  if (outcome === 'indeterminate') figures.push('outcome indeterminate: it may still be carried out')
  if (requestId !== undefined) figures.push(`request ${printable(requestId)}`)
  return `${printable(detail)} (${figures.join(', ')})`
}

/** A missing file, a full disk or a refused connection: the message says enough. */
function isSystemError(error: Error): boolean {
  return 'code' in error && typeof error.code === 'string' && 'syscall' in error
}
