import { escapeControls } from '../../common/events/control-characters.ts';
import { positionAt } from '../../config/json-document.ts';
import { BadDeployment, type Diagnostic } from './bad-deployment.ts';
import type { Position } from './syntax/tree.ts';

/** Limit on errors, and on warnings. Finding the line of each takes a pass over its file. */
const diagnosticsMax = 100;
/** Messages quote names and paths from the file, which can be of any length. */
const messageMaxLength = 1000;

function createDiagnostic(position: Position | undefined, text: string): Diagnostic {
  const message = escapeControls(text.slice(0, messageMaxLength));
  if (position === undefined) return { message };
  const { line, column } = positionAt(position.source.text, position.offset);
  return { file: position.source.name, line, column, message };
}

/** Returns the exception for an error after which reading cannot continue. */
export const createFatalError = (
  kind: BadDeployment['kind'],
  position: Position | undefined,
  message: string,
): BadDeployment => new BadDeployment(kind, [createDiagnostic(position, message)]);

/** Collects errors and warnings, so that the user sees all of them at once. */
export class Diagnostics {
  readonly #errors = new Map<string, Diagnostic>();
  readonly #warnings = new Map<string, Diagnostic>();
  #kind: BadDeployment['kind'] | undefined;

  get errors(): readonly Diagnostic[] {
    return sortByPosition(this.#errors);
  }

  get warnings(): readonly Diagnostic[] {
    return sortByPosition(this.#warnings);
  }

  error(
    position: Position | undefined,
    message: string,
    kind: BadDeployment['kind'] = 'invalid',
  ): void {
    this.#kind ??= kind;
    const key = `${toKey(position)}${message}`;
    if (this.#errors.size < diagnosticsMax && !this.#errors.has(key))
      this.#errors.set(key, createDiagnostic(position, message));
  }

  /** Records the errors of an exception after which reading can continue. */
  addErrors({ kind, errors }: BadDeployment): void {
    this.#kind ??= kind;
    for (const error of errors) this.#errors.set(JSON.stringify(error), error);
  }

  hasErrorAt(position: Position): boolean {
    const prefix = toKey(position);
    return [...this.#errors.keys()].some(key => key.startsWith(prefix));
  }

  warn(position: Position | undefined, message: string): void {
    if (this.#warnings.has(message) || this.#warnings.size >= diagnosticsMax) return;
    const isLast = this.#warnings.size === diagnosticsMax - 1;
    this.#warnings.set(
      message,
      isLast ? { message: 'further warnings are omitted' } : createDiagnostic(position, message),
    );
  }

  /** Returns the exception that reports the errors so far, and `fatalError` if there was one. */
  toException(fatalError?: BadDeployment): BadDeployment {
    const errors = [...this.errors, ...(fatalError?.errors ?? [])];
    return new BadDeployment(fatalError?.kind ?? this.#kind ?? 'invalid', errors);
  }
}

const toKey = (position: Position | undefined): string =>
  `${position?.source.name} ${position?.offset} `;

const sortByPosition = (diagnostics: ReadonlyMap<string, Diagnostic>): Diagnostic[] =>
  [...diagnostics.values()].sort(
    (a, b) =>
      Number(a.line === undefined) - Number(b.line === undefined) ||
      (a.file ?? '').localeCompare(b.file ?? '') ||
      (a.line ?? 0) - (b.line ?? 0),
  );
