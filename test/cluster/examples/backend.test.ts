// test: seconds 90
import t from 'tap'
import { connect, startHost } from '../../../index.ts'
import { rejectsWith } from '../../patterns.ts'
import { freeBasePort, temporaryDirectory } from '../cluster-rig.ts'

t.test('a host embedded in a program → it stores values, stops, and has them after a restart', async t => {
  const base = await freeBasePort()
  const options = {
    name: 'embedded',
    data: temporaryDirectory(t),
    httpPort: base + 1,
    natsPort: base + 351,
    routePort: base + 551,
    monitorPort: base + 751,
    threads: 1,
    logLevel: 'error'
  } as const
  for (const round of [1, 2]) {
    const host = await startHost(options)
    try {
      const store = await connect({ servers: host.nats })
      const bucket = store.bucket<number>('own')
      t.equal((await bucket.get('k'))?.value, round === 1 ? undefined : 1)
      await bucket.put('k', round, { context: (await bucket.get('k'))?.context })
      t.equal((await bucket.get('k'))?.value, round)
      await store.close()
    } finally {
      await host.stop()
    }
    t.equal(await host.ended, undefined)
  }
  await rejectsWith(t, startHost({ ...options, httpPort: 70_000 }), { name: 'ConfigurationError', message: /httpPort is 70000/ })
})
