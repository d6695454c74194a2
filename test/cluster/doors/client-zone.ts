import type { Test } from 'tap'
import { connect } from '../../../api/client/client.ts'
import type { DevCluster } from '../../../deploy/dev.ts'
import { rejectsWith } from '../../patterns.ts'

export async function clientZone(t: Test, { servers }: DevCluster): Promise<void> {
  await t.test('client: no host is in its zone → it warns once, and works; an invalid zone is refused', async t => {
    const warnings = t.capture(process, 'emitWarning')
    const codes = () => warnings().map(({ args }) => args[1])
    const stray = await connect({ servers, zone: 'nowhere', timeoutMs: 20_000 })
    t.teardown(() => stray.close())
    t.equal(await stray.bucket('zones').get('missing'), undefined)
    t.same(codes(), [{ code: 'CARILLON_UNKNOWN_ZONE' }])
    await (await connect({ servers, zone: stray.ring!.hosts[0]!.zone })).close()
    t.same(codes(), [])
    await rejectsWith(t, connect({ servers, zone: 'a b' }), { code: 'bad_request', message: /^zone is/ })
  })
}
