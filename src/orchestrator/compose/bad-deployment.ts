/** An error or a warning. The file is undefined for a document that was sent over the network. */
export type Diagnostic = {
  readonly message: string;
  readonly file?: string | undefined;
  readonly line?: number;
  readonly column?: number;
};

/** Formats a diagnostic as `compose.yaml: line 3, column 5: message`. */
export const formatDiagnostic = ({ file, line, column, message }: Diagnostic): string =>
  [file, line && `line ${line}, column ${column}`, message].filter(Boolean).join(': ');

/** Number of errors in the message. `errors` has all of them. */
const messageErrorsMax = 10;

/** Thrown for a Compose file that cannot be deployed. The message is a single line. */
export class BadDeployment extends Error {
  override readonly name = 'BadDeployment';
  /** Whether the file cannot be parsed, exceeds a size limit, or fails validation. */
  readonly kind: 'unreadable' | 'tooLarge' | 'invalid';
  readonly errors: readonly Diagnostic[];

  constructor(kind: BadDeployment['kind'], errors: readonly Diagnostic[]) {
    const omittedCount = errors.length - messageErrorsMax;
    const messages = errors.slice(0, messageErrorsMax).map(formatDiagnostic);
    super([...messages, ...(omittedCount > 0 ? [`and ${omittedCount} more`] : [])].join('; '));
    this.kind = kind;
    this.errors = errors;
  }
}
