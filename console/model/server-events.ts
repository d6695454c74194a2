/** One server-sent event. */
export interface ServerEvent {
  readonly type: string
  readonly data: string
}

/** Maximum length of an incomplete event to buffer. Hosts never send an event this long. */
const unfinishedMax = 1024 * 1024

/** Reads a stream of server-sent events, which arrives in arbitrary pieces. @see WHATWG HTML, section 9.2.6 */
export class ServerEventReader {
  #rest = ''

  /** @returns the events that this piece completes */
  read(piece: string): ServerEvent[] {
    const blocks = (this.#rest + piece).split('\n\n')
    this.#rest = (blocks.pop() ?? '').slice(-unfinishedMax)
    return blocks.flatMap(block => {
      const event = eventOf(block)
      return event === undefined ? [] : [event]
    })
  }
}

function eventOf(block: string): ServerEvent | undefined {
  let type = 'message'
  const data: string[] = []
  for (const line of block.split('\n')) {
    const [, name, value = ''] = /^(\w+): ?(.*)$/.exec(line) ?? []
    if (name === 'event') type = value
    else if (name === 'data') data.push(value)
  }
  return data.length === 0 ? undefined : { type, data: data.join('\n') }
}
