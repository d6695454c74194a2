import type { Change } from '../actors/feed/feed-protocol.ts'
import { encodeContext } from '../model/causal-context.ts'
import { keyBytesOf } from '../model/key.ts'
import { contextForClient } from '../model/versions/siblings.ts'
import { decodeSiblingsOrEmpty } from '../model/versions/siblings-codec.ts'
import { CorruptRecord } from './requests/errors.ts'
import { siblingsMember } from './http/store-replies.ts'
import { valueMembers } from './json-value.ts'
import { textOfKey } from './key-text.ts'
import { readingOf } from './reading.ts'

/**
 * A change as JSON: `{"op","key","value","context"}`. `siblings` is added if there are concurrent values, `repeated` if the change
 * may have been delivered before, `attempt` if it has one, and `key_base64` replaces `key` if that is not UTF-8.
 * @param charactersMax a longer value is left out, with the code `too_large`
 */
export function changeText(change: Change, charactersMax = Number.POSITIVE_INFINITY): string {
  const { key, op, siblings, isRepeated, attempt } = change
  const bytes = keyBytesOf(key)
  const text = textOfKey(bytes)
  const shownKey = text === undefined ? `"key_base64":"${bytes.toString('base64')}"` : `"key":${JSON.stringify(text)}`
  const context = encodeContext(contextForClient(decodeSiblingsOrEmpty(siblings)))
  const value = valueOf(change)
  const shownValue = value.length > charactersMax ? '"value":null,"code":"too_large",' : value
  const repetition = `${isRepeated ? ',"repeated":true' : ''}${attempt === undefined ? '' : `,"attempt":${attempt}`}`
  return `{"op":"${op}",${shownKey},${shownValue}"context":"${context}"${repetition}}`
}

function valueOf({ op, siblings }: Change): string {
  if (op !== 'put') return ''
  try {
    // A value that has since expired is still shown: its expiry is a separate change.
    const reading = readingOf({ kind: 'got', siblings, strength: 'weak', answered: 0, epoch: '', receipt: undefined }, 0)
    const [newest] = reading.versions
    return newest === undefined ? '' : `${valueMembers(newest.value, newest.contentType)}${siblingsMember(reading)},`
  } catch (error) {
    if (!(error instanceof CorruptRecord)) throw error
    return `"value":null,"code":"${error.code}",`
  }
}
