import { reservedNames, routeReservedIds } from '../../common/reserved-names.ts';
import { parseJobNumber } from '../jobs/job.ts';

/*
 * Input validation rules that the gateway and the servers check before a write is proposed. Never
 * check them during apply, because entries already in the log may violate them.
 */

/** Maximum nesting depth of a JSON request body or a journal object. */
export const jsonDepthMax = 100;
/** The shortest interval of a schedule. */
export const scheduleIntervalMinMs = 1000;
/**
 * Upper bound for the number of jobs that a queue can be configured to retain in each terminal
 * state.
 */
export const retainedJobsMax = 1_000_000;
/** Maximum number of characters in the name of a lock or its holder. */
export const lockNameMaxLength = 256;
/** Maximum number of characters in a content type. */
export const contentTypeMaxLength = 256;
/** The characters that an HTTP header value can carry. */
export const headerValuePattern = /^[\t\x20-\x7e\x80-\xff]+$/;
const printableAsciiPattern = /^[\x20-\x7e]+$/;
/** The last millisecond of the year 9999. RFC 3339 cannot represent later dates. */
export const dateMaxMs = 253_402_300_799_999;

export function findStringProblem(text: string, maxBytes: number): string | undefined {
  if (text === '') return 'expected a name';
  if (text.length <= maxBytes && printableAsciiPattern.test(text)) return undefined;
  if (Buffer.byteLength(text) > maxBytes) return `expected at most ${maxBytes} bytes`;
  if (!text.isWellFormed()) return 'which contains an unpaired surrogate';
  return /\p{Cc}/u.test(text) ? 'which contains a control character' : undefined;
}

export function findNameProblem(name: string, maxBytes: number): string | undefined {
  if (name.includes('/')) return 'which contains a slash and so cannot be used in a URL path';
  if (reservedNames.has(name)) return 'which is reserved in URL paths or JavaScript objects';
  return findStringProblem(name, maxBytes);
}

/** Whether a job ID looks like a generated one (`j-17`) or collides with an HTTP route. */
export const isReservedId = (id: string): boolean =>
  parseJobNumber(id) !== undefined || routeReservedIds.has(id);

/** Whether the string can be sent as a Content-Type header. */
export const isContentType = (type: string): boolean =>
  type.length <= contentTypeMaxLength && headerValuePattern.test(type);
