import { z } from 'zod';
import {
  findAddressError,
  invalidHostMessage,
  parseAddress,
  parseHost,
} from '../common/addresses.ts';

/** A host name or IP address. IPv6 brackets are removed. */
export const hostSchema = z.string({ error: 'expected a host name' }).transform((text, context) => {
  const host = parseHost(text);
  if (host === undefined) context.addIssue({ code: 'custom', message: invalidHostMessage });
  return host ?? text;
});

/** Expands an address string to `{ host, port }`. Returns other values unchanged. */
export function expandAddress(value: unknown, context: z.RefinementCtx): unknown {
  if (typeof value !== 'string') return value;
  const message = findAddressError(value);
  if (message !== undefined) context.addIssue({ code: 'custom', message });
  return parseAddress(value);
}
