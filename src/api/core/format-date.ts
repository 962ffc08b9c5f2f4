import { dateMaxMs } from '../../machines/runtime/input-rules.ts';

/**
 * Formats a Unix time in milliseconds as an ISO date, capped at year 9999. Releases up to 0.3.0
 * could store times that `Date` cannot represent.
 */
export const formatDate = (ms: number): string => new Date(Math.min(ms, dateMaxMs)).toISOString();
