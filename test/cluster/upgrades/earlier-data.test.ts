// test: gate, seconds 600
import { lastRelease } from './earlier-build.ts'
import { testEarlierData } from './earlier-data.ts'

// The first commit of each format, and the last release. `older-data.test.ts` has the other releases.
for (const format of [
  { commit: 'f7faa76', storageKeys: '' },
  { commit: 'c540143', storageKeys: Buffer.alloc(32, 7).toString('base64') },
  { commit: '230f360a', hasSummaries: true },
  { commit: '90f2ddcf', hasSummaries: true },
  { commit: lastRelease, hasSummaries: true, packs: true }
])
  await testEarlierData(format)
