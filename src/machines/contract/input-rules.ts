import { numberOfId } from '../jobs/job.ts';

/*
 * Input rules shared by the gateway and by admission at the servers. They must never be used during
 * apply: stored entries may break them.
 */

/** Nesting of a JSON request body or a journal object. */
export const jsonDepthMax = 100;
/** The shortest interval of a schedule. */
export const everyMinMs = 1000;
/** Jobs that a queue retains in each terminal state. */
export const keepMax = 1_000_000;
/** Characters in the name of a lock or its holder. */
export const lockNameMaxLength = 256;
/** Characters in a content type. */
export const typeMaxLength = 256;
/** The characters that an HTTP header value can carry. */
export const inHeader = /^[\t\x20-\x7e\x80-\xff]+$/;
/** The last millisecond of the year 9999: later dates have no usual writing. */
export const dateMaxMs = 253_402_300_799_999;
/** In paths and in objects of programs they stand for something else. */
const misleadingNames: ReadonlySet<string> = new Set(['.', '..', '__proto__']);
/** What the paths of other requests have in the place of an id. */
const takenIds: ReadonlySet<string> = new Set(['events']);

export function problemOfText(text: string, maxBytes: number): string | undefined {
  if (text === '') return 'expected a name';
  if (Buffer.byteLength(text) > maxBytes) return `expected at most ${maxBytes} bytes`;
  if (!text.isWellFormed()) return 'which has half a character in it';
  return /\p{Cc}/u.test(text) ? 'which has a control character in it' : undefined;
}

export function problemOfName(name: string, maxBytes: number): string | undefined {
  if (name.includes('/')) return 'which has a slash in it: paths could not name it';
  if (misleadingNames.has(name)) return 'which means something else in paths and programs';
  return problemOfText(name, maxBytes);
}

/** Whether it is one that only the cluster gives, or that no path could name. */
export const isReservedId = (id: string): boolean =>
  numberOfId(id) !== undefined || takenIds.has(id);

/** Whether the string can be sent as a Content-Type header. */
export const isContentType = (type: string): boolean =>
  type.length <= typeMaxLength && inHeader.test(type);
