import { scrubDefaults } from '../../actors/ring/system-resources.ts'
import { applies } from './setting-change.ts'
import { Type } from './setting-types.ts'

/** Settings for how a host uses its disk, in the format of `configuration-schema.ts`. */
export const storageSettings = {
  storageCompression: Type.Unsafe<'deflate' | 'none'>({
    key: 'storage.compression',
    type: 'string',
    enum: ['deflate', 'none'],
    default: 'deflate',
    onChange: applies('Stored records stay readable in either form.'),
    description:
      'Whether the host compresses values on disk and in its cache. After a write is acknowledged, it packs small records with a dictionary, and deflates larger values with at most a tenth of a core. `none`: values are stored as received, and reads use less CPU. A bucket with `compression: deflate` has its values deflated in any case.'
  }),
  storageHighWater: Type.Number({
    key: 'storage.highWater',
    default: 0,
    minimum: 0,
    maximum: 1,
    allowed: 'a share from 0 to 1, such as 0.9',
    onChange: applies(),
    description:
      'Share of the disk that clients may fill. Above it, they can read and delete, and new values are refused (`storage_full`) unless a quorum of the key’s owners has free space. They are also refused once one owner’s data has taken a quarter of the space above it. Repair and moves between hosts continue in the remaining space, so that hosts can be added. 0: all but 5 %, or all but 2 GiB on a larger disk. 1: writes are refused only once the disk is full.'
  }),
  storageDivideBytes: Type.Integer({
    key: 'storage.divideBytes',
    default: 0,
    minimum: 0,
    maximum: 2 ** 50,
    onChange: applies('A divided table stays divided.'),
    description:
      'Size at which the table divides itself into several files. 0: a quarter of the memory, and at least 1 GiB. A newcomer already divides if most other hosts have this size. Directories from before this feature divide only by `carillon compact --divide`.'
  }),
  scrubBytesPerSecond: Type.Integer({
    key: 'scrub.bytesPerSecond',
    default: scrubDefaults.bytesPerSecond,
    minimum: 64 * 1024,
    maximum: 1024 * 1024 * 1024,
    onChange: applies(),
    description:
      'Maximum bytes per second that each data thread reads to verify its records. It reads less while requests wait for the disk.'
  }),
  scrubPeriodMs: Type.Integer({
    key: 'scrub.periodMs',
    default: scrubDefaults.periodMs,
    minimum: 60_000,
    maximum: 366 * 86_400_000,
    onChange: applies('A shorter period also moves the pass that is already planned.'),
    description: 'Mean pause between two passes of the scrub, which verifies every record.'
  })
}
