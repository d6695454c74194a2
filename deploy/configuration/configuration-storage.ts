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
      'Whether the host compresses values on disk and in its cache. Compression happens after a write is acknowledged: small records are packed with a dictionary, and larger values are deflated, using at most a tenth of a core. With `none`, values are stored as received, and reads use less CPU. Values in a bucket with `compression: deflate` are deflated regardless of this setting.'
  }),
  storageHighWater: Type.Number({
    key: 'storage.highWater',
    default: 0,
    minimum: 0,
    maximum: 1,
    allowed: 'a fraction from 0 to 1, such as 0.9',
    onChange: applies(),
    description:
      'Fraction of the disk that clients may fill. Above this mark, clients can still read and delete, but new values are refused (`storage_full`) unless a quorum of the key’s owners has free space. They are also refused once any owner’s data has used a quarter of the space above the mark. Repair and rebalancing continue in the remaining space, so that you can add hosts. With 0, the host reserves 5 % of the disk, but no more than 2 GiB. With 1, writes are refused only when the disk is full.'
  }),
  storageDivideBytes: Type.Integer({
    key: 'storage.divideBytes',
    default: 0,
    minimum: 0,
    maximum: 2 ** 50,
    onChange: applies('A divided table stays divided.'),
    description:
      'Size in bytes at which the table is divided into several files. 0 means a quarter of the memory, but at least 1 GiB. A new host divides its table immediately if a majority of the other hosts have reached this size. Data directories created before this feature existed are divided only by `carillon compact --divide`.'
  }),
  scrubBytesPerSecond: Type.Integer({
    key: 'scrub.bytesPerSecond',
    default: scrubDefaults.bytesPerSecond,
    minimum: 64 * 1024,
    maximum: 1024 * 1024 * 1024,
    onChange: applies(),
    description:
      'Maximum rate at which each data thread reads its records to verify them, in bytes per second. It reads more slowly while requests are waiting for the disk.'
  }),
  scrubPeriodMs: Type.Integer({
    key: 'scrub.periodMs',
    default: scrubDefaults.periodMs,
    minimum: 60_000,
    maximum: 366 * 86_400_000,
    onChange: applies('A shorter period also brings forward the pass that is already scheduled.'),
    description: 'Average pause between two passes of the scrub, which verifies every record, in milliseconds.'
  })
}
