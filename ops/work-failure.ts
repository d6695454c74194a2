/** An expected failure that its message fully explains. */
export class WorkFailure extends Error {
  constructor(text: string) {
    super(text)
    this.name = 'WorkFailure'
  }
}
