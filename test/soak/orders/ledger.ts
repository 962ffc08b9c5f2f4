import { appendFileSync, readFileSync } from 'node:fs';

/* An append-only file outside the cluster. Its lines order the events of all processes. */

export type LedgerLine = { readonly id: string } & (
  | {
      /** A step's function began. `value` is random, and is its result if it succeeds. */
      readonly event: 'entered';
      readonly step: string;
      readonly value: string;
      readonly idempotencyKey: string;
    }
  /** `step` resolved with this value, or threw an error of this name. */
  | { readonly event: 'resolved' | 'threw'; readonly step: string; readonly value: string }
  /** The cluster acknowledged an approval, or `receive` resolved. Null stands for its deadline. */
  | { readonly event: 'acknowledged' | 'received'; readonly value: string | null }
  /** The handler reached `receive`. */
  | { readonly event: 'waiting'; readonly handlerVersion: number }
);

/** The newline comes first, so that a write that SIGKILL cuts short spoils no other line. */
export const appendToLedger = (path: string, line: LedgerLine): void =>
  appendFileSync(path, `\n${JSON.stringify(line)}`);

export const readLedger = (path: string): readonly LedgerLine[] =>
  readFileSync(path, 'utf8')
    .split('\n')
    .filter(line => line.endsWith('}'))
    .map(line => JSON.parse(line));
