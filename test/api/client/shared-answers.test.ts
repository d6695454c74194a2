import t from 'tap'
import { SharedAnswers } from '../../../ops/shared-answers.ts'

t.test('shared answers: asked again only if too old, forgotten or failed', async t => {
  let [nowMs, count] = [0, 0]
  const answers = new SharedAnswers<number>({ wallMs: () => nowMs })
  const get = (ageMs: number) => answers.get(async () => ++count, ageMs)
  t.same([...(await Promise.all([get(0), get(0)])), await get(0), await get(50)], [1, 1, 2, 2])
  nowMs = 50
  t.equal(await get(50), 3)
  answers.forget()
  await t.rejects(answers.get(() => Promise.reject(new Error('no answer')), 50))
  t.equal(await get(50), 4)
})
