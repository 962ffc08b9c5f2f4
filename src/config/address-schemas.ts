import { z } from 'zod';
import {
  findAddressError,
  invalidHostMessage,
  parseAddress,
  parseHost,
} from '../common/addresses.ts';

export const portSchema = z
  .number({ error: 'expected a port number' })
  .int({ error: 'expected an integer' })
  .min(1, { error: 'expected a port from 1 to 65535' })
  .max(65_535, { error: 'expected a port from 1 to 65535' });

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
