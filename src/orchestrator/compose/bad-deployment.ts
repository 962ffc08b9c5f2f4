/** Thrown for a compose file that cannot be deployed. The message is a single line. */
export class BadDeployment extends Error {
  override readonly name = 'BadDeployment';
  /** Whether the file cannot be parsed, exceeds a size limit, or fails validation. */
  readonly is: 'unreadable' | 'tooLarge' | 'wrong';
  readonly hint: string;

  constructor(is: BadDeployment['is'], message: string, hint: string) {
    super(message);
    this.is = is;
    this.hint = hint;
  }
}
