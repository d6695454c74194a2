import t from 'tap'
import { JobAdmission } from '../../../api/jobs/job-admission.ts'
import { serveJobRequest } from '../../../api/jobs/job-service.ts'
import { UnixTimeWarnings } from '../../../model/unix-time.ts'
import { silentLog } from '../../../runtime/log.ts'
import { MemoryHosts } from '../memory-hosts.ts'

t.test("I59: the read of a door's job write takes most of its timeout → the commit gets only the rest", async t => {
  const hosts = new MemoryHosts({ hosts: ['a'] })
  t.teardown(() => hosts.close())
  await hosts.setBucket('b', { type: 'consistent', jobs: 'on' })
  let nowMs = 0
  hosts.onRequest = () => void (nowMs = 40_000)
  await serveJobRequest('b', Buffer.from('{"op":"write","key":"k","value":1}'), {
    ...{
      core: hosts.core,
      table: hosts.table,
      admission: new JobAdmission(),
      pairBytesMax: 1_000,
      startedMs: 0,
      timeoutMs: 60_000
    },
    ...{ unixTimes: new UnixTimeWarnings(), log: silentLog },
    ...{ nowMs: () => nowMs, wallMs: Date.now, random: Math.random, newId: () => 'id', pause: async () => {} }
  })
  t.strictSame(
    hosts.requests.map(({ kind, timeoutMs }) => `${kind} ${timeoutMs}`),
    ['get 60000', 'put 20000']
  )
})
