import { propertyRows } from '../../model/bucket-properties.ts'
import type { ListedBucket } from '../../ops/buckets/bucket-list.ts'

/** The text of each field that the user has edited. Empty for the cluster's default. */
export type Edits = Readonly<Record<string, string>>

/** The text of a property's field before it is edited. */
export function fieldText({ properties, own }: ListedBucket, name: string): string {
  return own.includes(name) ? String(properties[name as 'n']) : ''
}

/** The properties to send; null resets one. Text that is not a number is sent as it is, and the host says what it expects. */
export function changesOf(listed: ListedBucket, edits: Edits): Readonly<Record<string, number | string | null>> {
  return Object.fromEntries(
    propertyRows.flatMap(({ name, type }) => {
      const text = edits[name]?.trim()
      if (text === undefined || text === fieldText(listed, name) || isPreset(name, edits)) return []
      return [[name, text === '' ? null : type.kind === 'whole' && /^\d+$/.test(text) ? Number(text) : text] as const]
    })
  )
}

/** Whether the chosen preset sets this property. */
export function isPreset(name: string, { preset = '' }: Edits): boolean {
  return preset !== '' && (name === 'r' || name === 'w')
}
