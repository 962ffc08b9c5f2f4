import type { ErrorDetails } from '../../../api/jobs/job-notes.ts';
import { errorDetailsMaxBytes } from '../../../machines/jobs/notes.ts';
import { isError } from '../../is-error.ts';

const causesMax = 8;

/**
 * Returns the stack of a thrown value and of its causes, including the errors of an AggregateError.
 * The longest texts are cut to fit the size limit. Other fields are left out, because they may hold
 * secrets.
 */
export function describeErrorDetails(
  thrownValue: unknown,
  describeValue: (value: unknown) => string,
): ErrorDetails {
  const seen = new Set([thrownValue]);
  for (const value of seen) {
    for (const cause of listCauses(value)) if (seen.size <= causesMax) seen.add(cause);
  }
  const stack = isError(thrownValue) && thrownValue.stack ? String(thrownValue.stack) : undefined;
  const causes = [...seen].slice(1).map(cause => describeCause(cause, describeValue));
  for (let lengthMax = errorDetailsMaxBytes; ; lengthMax = Math.floor(0.8 * lengthMax)) {
    const cut = (text: string): string => cutMiddle(text, lengthMax);
    const details = {
      ...(stack !== undefined && { stack: cut(stack) }),
      ...(causes.length > 0 && { causes: causes.map(cut) }),
    };
    if (Buffer.byteLength(JSON.stringify(details)) <= errorDetailsMaxBytes) return details;
  }
}

function listCauses(value: unknown): readonly unknown[] {
  if (!isError(value)) return [];
  const { errors } = value as { readonly errors?: unknown };
  const parts = Array.isArray(errors) ? errors.slice(0, causesMax).filter(isError) : [];
  return value.cause === undefined ? parts : [value.cause, ...parts];
}

function describeCause(cause: unknown, describeValue: (value: unknown) => string): string {
  if (!isError(cause)) return describeValue(cause);
  const stack = String(cause.stack ?? '');
  const heading = `${cause.name}: ${cause.message}`;
  // A stack is captured at construction, so it lacks a message that was assigned later.
  return stack !== '' && stack.includes(cause.message) ? stack : `${heading}\n${stack}`.trimEnd();
}

/** Keeps the start, and the end, where the frames follow a long message. */
function cutMiddle(text: string, lengthMax: number): string {
  const half = lengthMax >> 1;
  const kept = text.length <= lengthMax ? text : `${text.slice(0, half)}…${text.slice(-half)}`;
  return kept.toWellFormed();
}
