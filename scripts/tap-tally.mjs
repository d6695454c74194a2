import { Parser } from 'tap-parser'
import { stringify } from 'yaml'

const outputCharactersMax = 6_000
/** Name of the empty test that ends the results of a file in a shared process. */
export const fileEnd = 'end of the file'

/**
 * Reads the TAP output of a process, and counts its tests.
 *
 * A `t.test()` without inner blocks is one test. A block with inner blocks counts only if it fails outside of them. An assertion
 * outside of all blocks is one test. Todo tests count as skipped.
 */
export class TapTally {
  #counts = noCounts()
  #parser = new Parser({ strict: false })
  #results = new Promise(resolve => this.#parser.on('complete', resolve))
  #sawTap = false
  #onFileEnd

  constructor() {
    this.#watch(this.#parser, [])
    this.#parser.on('extra', text => this.addOutput(text))
  }

  write(chunk) {
    this.#parser.write(chunk)
  }

  /** Keeps the end of what the process prints besides its results. It is shown if a test fails. */
  addOutput(text) {
    this.#counts.output = (this.#counts.output + text).slice(-outputCharactersMax)
  }

  /** @returns the counts of the next file of a shared process, once it is complete */
  nextFile() {
    return new Promise(resolve => {
      this.#onFileEnd = () => resolve(this.#take())
    })
  }

  /**
   * Completes the counts after the process has exited.
   * @param problem a failure that the runner found, such as a timeout
   */
  async finish(ending, problem) {
    this.#parser.end()
    const { ok, bailout, failures } = await this.#results
    if (problem !== undefined) this.#fail(problem)
    if (bailout) this.#fail(`bailed out: ${bailout}`)
    if (this.#counts.failed > 0) return this.#take()
    const errors = failures.map(failure => failure.tapError ?? failure.name).filter(Boolean)
    if (!this.#sawTap) this.#fail(`it printed no test results (${ending.text})`)
    else if (ending.status !== 0) this.#fail(`all tests passed, but the process failed: ${ending.text}`)
    else if (!ok) this.#fail(errors.length === 0 ? 'its results are incomplete' : `its results are invalid: ${errors.join('; ')}`)
    return this.#take()
  }

  #take() {
    const counts = this.#counts
    if (counts.passed + counts.failed + counts.skipped === 0) this.#fail('it ran no tests')
    this.#counts = noCounts()
    return counts
  }

  /** @returns what is known of the block that this parser reads, which grows as its results arrive */
  #watch(parser, path) {
    const block = { hasBlocks: false, hasFailedAssertion: false, hasFailedBlock: false }
    const isFileEnd = ({ name }) => name === fileEnd && path.length === 0
    let open
    parser.on('child', child => {
      // The result of that test is not parsed until the next line arrives, so its start is used.
      if (isFileEnd(child)) this.#onFileEnd?.()
      else open = this.#watch(child, [...path, child.name])
    })
    parser.on('assert', result => {
      this.#sawTap = true
      if (!isFileEnd(result)) this.#count(result, path, block, open)
      open = undefined
    })
    return block
  }

  /** @param closed the inner block that this result closes; undefined if the result is an assertion */
  #count(result, path, block, closed) {
    const counts = this.#counts
    const isSkipped = Boolean(result.skip || result.todo)
    const failure = message => ({ path: [...path, result.name], message, diagnosis: result.diag })
    if (closed !== undefined || isSkipped) block.hasBlocks = true
    if (isSkipped) {
      if (!closed?.hasBlocks) counts.skipped++
      const [kind, reason] = result.skip ? ['skipped', result.skip] : ['todo', result.todo]
      if (!closed?.hasBlocks) counts.skips.push(failure(reason === true ? kind : `${kind}: ${reason}`))
    } else if (closed === undefined) {
      if (path.length === 0) counts[result.ok ? 'passed' : 'failed']++
      if (!result.ok) counts.failures.push(failure())
      block.hasFailedAssertion ||= !result.ok
    } else if (closed.hasFailedAssertion || !result.ok) {
      block.hasFailedBlock = true
      if (closed.hasFailedAssertion || !closed.hasFailedBlock) counts.failed++
      if (!closed.hasFailedAssertion && !closed.hasFailedBlock) counts.failures.push(failure('the test did not complete'))
    } else if (!closed.hasBlocks) counts.passed++
  }

  #fail(message) {
    this.#counts.failed++
    this.#counts.failures.push({ path: [], message })
  }
}

function noCounts() {
  return { passed: 0, failed: 0, skipped: 0, failures: [], skips: [], output: '' }
}

/** Turns skipped tests into failures, unless their reason begins with `optional`. */
export function withSkipsFailed(counts) {
  const needed = counts.skips.filter(({ message }) => !message.startsWith('skipped: optional'))
  const [failed, skipped] = [counts.failed + needed.length, counts.skipped - needed.length]
  return { ...counts, failed, skipped, failures: [...counts.failures, ...needed] }
}

/** `N passed, N failed`, with `, N skipped` if there are any. */
export function countsText({ passed, failed, skipped }) {
  return `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`
}

export function failureHeading(file, failure) {
  return `✗ ${[file, ...failure.path].join(' › ')}`
}

/** All details about the failures of a file. */
export function failureReport({ name, failures, output }) {
  const indent = text => text.trimEnd().replace(/^(?=.)/gm, '    ')
  const parts = failures.map(failure => {
    const { at, ...diagnosis } = failure.diagnosis ?? {}
    const place = at?.fileName === undefined ? at : `${at.fileName}:${at.lineNumber}:${at.columnNumber}`
    const details = [failure.message, failure.diagnosis && stringify({ at: place, ...diagnosis }, { lineWidth: 0 })]
    return [`\n${failureHeading(name, failure)}`, ...details.filter(Boolean).map(indent)].join('\n')
  })
  if (output.trim() !== '') parts.push(indent(`output:\n${indent(output)}`))
  return `${parts.join('\n')}\n`
}
