import t from 'tap'
import { readingOf } from '../../../api/client/values/found.ts'
import { type DeletesHide, withoutDeleted } from '../../../api/client/values/winning-deletes.ts'
import { emptyContext } from '../../../model/causal-context.ts'
import { backupDirectory } from './backup-rig.ts'
import { keyNamed, Site } from './restore-site.ts'

/** Concurrent writes of each key, the oldest first. */
const writes = { 'web/a': ['1', 'delete'], 'web/b': ['delete', '2'], 'web/c': ['3', 'delete', '4'], 'web/d': ['5'] }
const names = Object.keys(writes)

for (const options of [{ isMirror: true }, { asNew: true }])
  t.test(`restore ${JSON.stringify(options)}: values beside a delete → the adapters hide the same ones as before`, async t => {
    const [site, directory] = [new Site(1, 4), backupDirectory(t)]
    const { operator } = site
    const shown = (hides: DeletesHide | undefined): Promise<string[]> => {
      const reads = names.map(async name => {
        const got = await operator.core.get(keyNamed(name), {}, 2_000)
        const { versions } = withoutDeleted(readingOf(got, operator.core.wallMs()), got, hides)
        return versions.map(({ value }) => Buffer.from(value).toString()).join()
      })
      return operator.during(Promise.all(reads))
    }
    await operator.setBucket('web', { resolver: 'siblings' })
    for (const [name, values] of Object.entries(writes))
      for (const value of values) {
        if (value !== 'delete') site.put(name, value)
        else await operator.during(operator.core.delete({ key: keyNamed(name), context: emptyContext, ifMatch: '' }, {}, 2_000))
        site.cluster.clock.advance(10)
      }
    const cut = await operator.backUp(directory)
    site.purge(names)
    if (options.isMirror) site.put('web/a', '1')
    t.equal((await operator.restore(directory, cut, options)).failed, 0)
    t.same(await shown('all'), ['', '', '', '5'])
    t.same(await shown('older'), ['', '2', '4', '5'])
    t.same(await shown(undefined), ['1', '2', '4,3', '5'])
    t.equal((await operator.restore(directory, cut, options)).known, names.length, 'a second run changes nothing')
  })
