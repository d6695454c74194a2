import { keyText } from '../../model/key.ts'
import type { ReadCheck } from '../checks/read-check.ts'
import type { KeyHistory } from '../checks/write-history.ts'

/** The elements of all values, without duplicates. */
export function elementsOf(values: readonly string[]): string {
  const elements = new Set<string>()
  for (const value of values) {
    for (const element of value.slice(value.indexOf('|') + 1).split(',')) if (element !== '') elements.add(element)
  }
  return [...elements].map(element => `${element},`).join('')
}

/**
 * Checks that the clients' counts add up once the last values are merged. Every acknowledged element must be present. A refused
 * one must not be, since its client has counted it again.
 * @param values values of the last read
 */
export function checkElements({ key, events }: KeyHistory, values: readonly string[], check: ReadCheck): void {
  const elements = new Set(elementsOf(values).split(','))
  for (const { fate, element, code } of events) {
    if (element === '') continue
    if (fate === 'acknowledged' && !elements.has(element))
      check.report('I5', key, `element ${element} of ${keyText(key)} was acknowledged and is in none of the values`)
    if (fate === 'refused' && elements.has(element))
      check.report('I8', key, `element ${element} of ${keyText(key)} was refused (${code}) but counts anyway`)
  }
}
