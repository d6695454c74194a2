/** Work that waits for replies and timers. Call it with `yield*`. It runs only within `receive`, so its actor stays synchronous. */
export type Steps<T = void> = Generator<undefined, T, undefined>
