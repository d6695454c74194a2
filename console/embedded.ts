import { createContext } from 'preact'

/** Whether the page shows an embedded store, through `carillon console`. What concerns other hosts or users is then left out. */
export const IsEmbedded = createContext(false)
