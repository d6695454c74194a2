// test: gate, seconds 400
import t from 'tap'
import { lastRelease } from './earlier-build.ts'
import { testUpgrade } from './rolling-upgrade.ts'

await testUpgrade(t, { commit: lastRelease, wire: 23, token: 'the-token-of-the-release-before' })
