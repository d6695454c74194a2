import type { KeptSettings } from '../../model/kept-settings.ts'

/** What happens if a host with data restarts with another value of a setting. */
export interface SettingChange<Effect = 'applies' | 'stays' | 'refused'> {
  readonly effect: Effect
  /** Exceptions and consequences, for the manual. */
  readonly note?: string
}

/** What each setting has to declare. */
export interface Declared<Change = SettingChange> {
  readonly onChange: Change
}

/** The stored value stays for exactly those settings that the doctor compares with the ring. */
export type Declarations<Settings> = {
  readonly [Name in keyof Settings]: Declared<SettingChange<Name extends keyof KeptSettings ? 'stays' : 'applies' | 'refused'>>
}

/** The host uses the new value. */
export const applies = (note?: string): SettingChange<'applies'> => ({ effect: 'applies', ...(note !== undefined && { note }) })

/** The host uses the stored value, and the doctor reports the difference. */
export const stays = (note: string): SettingChange<'stays'> => ({ effect: 'stays', note })

/** The host does not start. */
export const refused = (note: string): SettingChange<'refused'> => ({ effect: 'refused', note })
