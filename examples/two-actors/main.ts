import { startSystem } from '../../runtime/index.ts'
import type { Translate } from './translator.ts'
import { traveller } from './traveller.ts'

/**
 * Two actors on two threads: a traveller asks a translator for words. One word makes the translator crash. Its supervisor restarts
 * it, and the traveller continues with the next word. Run it after a build:
 *
 *     node build/examples/two-actors/main.js
 */

const system = await startSystem({ threads: { abroad: new URL('./translator.js', import.meta.url) } })
const anna = system.spawn('anna', traveller, { args: system.ref<Translate>('abroad.translator') })

const { notes } = await system.ask(anna, { kind: 'travel', words: ['bell', 'tower', 'schadenfreude', 'bridge'] })
console.log(notes.join('\n'))
await system.stop()
