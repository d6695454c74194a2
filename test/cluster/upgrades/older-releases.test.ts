// test: soak, seconds 1750
import t from 'tap'
import { testUpgrade } from './rolling-upgrade.ts'

await testUpgrade(t, { commit: 'f7faa76', wire: 3, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '22fdaf17', wire: 8, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: 'a0afe6ae', wire: 11, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '9d752f60', wire: 14, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '6355e64f', wire: 16, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '92f3f40d', wire: 17, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '06064cdf', wire: 18, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '5d7bdd92', wire: 19, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '4711f044', wire: 21, token: 'the-token-of-the-release-before' })
await testUpgrade(t, { commit: '62bc5e00', wire: 22, token: 'the-token-of-the-release-before' })
