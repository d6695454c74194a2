// test: soak, seconds 600
import { testEarlierData } from './earlier-data.ts'

// Releases whose formats `earlier-data.test.ts` already has.
for (const format of [
  { commit: '22fdaf17', hasSummaries: false },
  { commit: 'a0afe6ae', hasSummaries: true },
  { commit: '9d752f60', hasSummaries: true },
  { commit: '6355e64f', hasSummaries: true },
  { commit: '92f3f40d', hasSummaries: true },
  { commit: '06064cdf', hasSummaries: true, packs: true },
  { commit: '5d7bdd92', hasSummaries: true, packs: true },
  { commit: '4711f044', hasSummaries: true, packs: true },
  { commit: '62bc5e00', hasSummaries: true, packs: true }
])
  await testEarlierData(format)
