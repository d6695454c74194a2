import { AskError, type Behaviour, type Ref } from '../../runtime/index.ts'
import type { Translate } from './translator.ts'

type Travel = { kind: 'travel'; words: string[]; replyTo: Ref<{ kind: 'back'; notes: string[] }> }

/** Asks for one word after the other. It does not know on which thread or host the translator runs. */
export const traveller: Behaviour<{ translator: Ref<Translate> }, Travel, Ref<Translate>> = {
  kind: 'traveller',
  start: translator => ({ translator }),
  async receive({ translator }, { words, replyTo }, context) {
    const notes: string[] = []
    for (const word of words) {
      try {
        const { translation } = await context.ask(translator, { kind: 'translate', word })
        notes.push(`${word} is ${translation}`)
      } catch (error) {
        if (!(error instanceof AskError)) throw error
        notes.push(`no answer for ${word}: ${error.reason}`)
      }
    }
    context.send(replyTo, { kind: 'back', notes })
  }
}
