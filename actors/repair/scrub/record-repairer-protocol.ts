import type { Key } from '../../../model/key.ts'

/** Handled by the record repairer of a data thread, `HOST.data-K.record-repairer`: a record is damaged. */
export interface RepairWanted {
  readonly kind: 'repair-wanted'
  readonly partition: number
  readonly key: Key
}
