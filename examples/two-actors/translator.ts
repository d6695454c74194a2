import { type Behaviour, type Ref, runSystem } from '../../runtime/index.ts'

export type Translate = { kind: 'translate'; word: string; replyTo: Ref<{ kind: 'translated'; translation: string }> }

/** An unknown word makes it crash, and its supervisor restarts it with a new state. */
const translator: Behaviour<Map<string, string>, Translate> = {
  kind: 'translator',
  start: () => new Map(Object.entries({ bell: 'Glocke', tower: 'Turm', bridge: 'Brücke' })),
  receive(dictionary, { word, replyTo }, context) {
    const translation = dictionary.get(word)
    if (translation === undefined) throw new Error(`I never heard of '${word}'`)
    context.send(replyTo, { kind: 'translated', translation })
  }
}

// This module is a thread. Other threads import only its types.
runSystem(system => system.spawn('translator', translator))
