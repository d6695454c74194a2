// Scripts import this first, so that an old Node prints a clear error before it fails on newer syntax.
import * as zlib from 'node:zlib'

// The checksums of the commit log need zlib.crc32, which came with Node 20.15 and 22.2.
if (Number(process.versions.node.split('.')[0]) < 20 || zlib.crc32 === undefined) {
  console.error(
    `Carillon needs Node 20.15, or 22.2 or newer; this is ${process.version}. Install it from https://nodejs.org and try again.`
  )
  process.exit(1)
}
