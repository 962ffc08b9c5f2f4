/** A document that cannot be deployed, whoever has sent it; the message is one sentence. */
export class BadDeployment extends Error {
  override readonly name = 'BadDeployment';
  /** It cannot be read at all; is too large; or says what cannot be done. */
  readonly is: 'unreadable' | 'tooLarge' | 'wrong';
  readonly hint: string;

  constructor(is: BadDeployment['is'], message: string, hint: string) {
    super(message);
    this.is = is;
    this.hint = hint;
  }
}
