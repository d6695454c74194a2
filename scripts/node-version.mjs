// Scripts import this first, so that an old Node prints a clear error before it fails on newer syntax.
import * as zlib from 'node:zlib'

// The checksums of the commit log need zlib.crc32, which came with Node 20.15 and 22.2. For 22.7, see bus/encoding/writer.ts.
const [major, minor] = process.versions.node.split('.').map(Number)
if (major < 20 || (major === 22 && minor === 7) || zlib.crc32 === undefined) {
  console.error(
    `Carillon needs Node 20.15+ or Node 22.2 or newer (except 22.7), but this is ${process.version}. Install a supported version from https://nodejs.org and try again.`
  )
  process.exit(1)
}
