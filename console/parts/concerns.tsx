import type { Way } from '../../model/remedy.ts'
import type { Concern } from '../model/attention.ts'
import { counted, oneLine, visible } from '../model/text.ts'
import { SinceText, WithCode } from './notes.tsx'
import { useFirstOf } from './table.tsx'

const concernsShown = 20
const effectsAtFirst = 12
const titleMax = 400

/** A card for each cause, with its effects folded under it. */
export function Concerns({ concerns }: { readonly concerns: readonly Concern[] }) {
  if (concerns.length === 0) return null
  return (
    <section aria-label="Needs attention">
      <ul class="concerns">
        {concerns.slice(0, concernsShown).map(concern => (
          <ConcernItem key={concern.title} concern={concern} />
        ))}
      </ul>
      {concerns.length > concernsShown && <p class="muted">And {concerns.length - concernsShown} more, less urgent.</p>}
    </section>
  )
}

function ConcernItem({ concern: { level, title, since, cause, next, ways, link, effects = [] } }: { readonly concern: Concern }) {
  const anchor = link && <a href={link[0]}>{link[1]}</a>
  return (
    <li class={level}>
      <h2>
        <WithCode text={oneLine(title, titleMax)} />
      </h2>
      {since !== undefined && <SinceText since={since} />}
      {cause !== '' && (
        <p>
          <WithCode text={visible(cause)} />
        </p>
      )}
      {ways === undefined ? (
        <p>
          <span class="muted">Next: </span>
          <WithCode text={next} /> {anchor}
        </p>
      ) : (
        <>
          <Ways ways={ways} />
          {anchor && <p>{anchor}</p>}
        </>
      )}
      {effects.length > 0 && <Effects effects={effects} />}
    </li>
  )
}

/** A remedy as a list, with each command on a line of its own. */
export function Ways({ ways }: { readonly ways: readonly Way[] }) {
  return (
    <ul class="ways" aria-label="What to do">
      {ways.map(({ text, commands }, at) => (
        <li key={at}>
          <WithCode text={`${text}${commands.length === 0 ? '.' : ':'}`} />
          {commands.map(command => (
            <pre key={command} class="command">
              {visible(command)
                .split(' ')
                .map((word, place) => [place > 0 && ' ', <span key={place}>{word}</span>])}
            </pre>
          ))}
        </li>
      ))}
    </ul>
  )
}

/** @param effects the worst first, which shows even while they are folded */
function Effects({ effects }: { readonly effects: readonly Concern[] }) {
  const [shown, more] = useFirstOf(effects, effectsAtFirst, 'effect')
  return (
    <details>
      <summary>
        {counted(effects.length, 'effect')}: {oneLine(effects[0]!.title, titleMax)}
        {effects.length > 1 && ', …'}
      </summary>
      <ul>
        {shown.map(({ title, cause, next, link }) => (
          <li key={title}>
            {oneLine(title, titleMax)}.{' '}
            <span class="muted">
              <WithCode text={visible(cause)} /> <WithCode text={next} />
            </span>{' '}
            {link !== undefined && <a href={link[0]}>{link[1]}</a>}
          </li>
        ))}
      </ul>
      {more}
    </details>
  )
}
