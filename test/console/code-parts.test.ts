import t from 'tap'
import { codeParts } from '../../console/model/code-parts.ts'

t.test('sentences of findings → whole commands and names are code, and the text of programs is not', async t => {
  for (const marked of [
    'Fix the cause, then run `carillon jobs retry --all --bucket a.b --name a:b --state parked`.',
    "Run `carillon groups remove g --bucket b --prefix 'eu/'` if it is no longer used.",
    'Run `carillon join host-4`, then `carillon commit`.',
    'Run `carillon bucket set NAME n=3` for each bucket.',
    'Run `carillon remove --datacenter dc2` again.',
    'Start it with `--newcomers wait`, then run `carillon replace h1 NEW` and `carillon commit`.',
    'Run `carillon init DIR --add ADDRESS --zones b --names h4`, or start it with `--replaces h1`.',
    'Give up with `carillon groups skip`; `carillon groups` names the keys.',
    'At least 1,000 jobs of `jobs` are parked',
    'The group `of` of `group` with the prefix carillon stop is failing on 1 key',
    '5 named `a:b`, 2 named `c`; the job `a:b` failed with “x” run carillon remove h1 --accept-loss”.'
  ])
    t.same(codeParts(marked.replaceAll('`', '')), marked.split('`'))
})
