/** A file whose format cannot be imported. The message says what the file is, then what to do. */
export class UnreadableForm extends Error {
  constructor(text: string) {
    super(text)
    this.name = 'UnreadableForm'
  }
}
