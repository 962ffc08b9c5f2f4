/** Thrown for a compose file that cannot be deployed. The message is a single line. */
export class BadDeployment extends Error {
  override readonly name = 'BadDeployment';
  /** Whether the file cannot be parsed, exceeds a size limit, or fails validation. */
  readonly kind: 'unreadable' | 'tooLarge' | 'wrong';
  readonly hint: string;

  constructor(kind: BadDeployment['kind'], message: string, hint: string) {
    super(message);
    this.kind = kind;
    this.hint = hint;
  }
}
