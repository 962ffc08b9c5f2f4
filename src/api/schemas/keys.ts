import { z } from 'zod';
import { cursor, flag, integer, leader, named, text } from './fields.ts';

export const keyFields = {
  key: text.optional(),
  key_base64: text.optional().describe('Replaces `key` if the key is not valid UTF-8.'),
};
export const valueFields = {
  value: text.optional(),
  value_base64: text.optional().describe('Replaces `value` if the value is not valid UTF-8.'),
};
export const versionFields = {
  version: integer.describe('The number of writes since the key was created.'),
  create_revision: integer,
  mod_revision: integer,
};
export const itemFields = {
  ...keyFields,
  ...valueFields,
  type: text.describe('The content type.'),
  ...versionFields,
  lease: integer.optional(),
  ttl_ms: integer.optional(),
};
export const item = named('Item', z.object(itemFields));
export const prev = item.nullable().optional().describe('The previous item, if requested.');
export const revision = integer.describe('The revision of the whole store.');

export const putResult = named(
  'PutResult',
  z.object({
    key: text,
    revision,
    ...versionFields,
    ttl_ms: integer.nullable(),
    lease: integer.nullable(),
    leader,
    prev,
  }),
);

export const keyPage = z.object({
  keys: z.array(item),
  count: integer.optional().describe('Keys in the range, ignoring filters. First page only.'),
  more: flag,
  revision,
  oldest_revision: integer,
  cursor,
});

export const remainingMs = integer.nullable();
export const grantedLease = z.object({ lease: integer, ttl_ms: integer, leader });
export const leaseFields = {
  lease: integer,
  ttl_ms: integer,
  remaining_ms: remainingMs,
  private: flag.describe('The lease was created by the `ttl` of one key or lock.'),
};

const token = integer.describe('The fencing token. It grows with each acquisition.');
export const holderFields = { lock: text, holder: text, token, lease: integer, revision: integer };
export const heldLock = named(
  'Lock',
  z.object({
    ...holderFields,
    remaining_ms: remainingMs,
    waiting: integer.describe('The length of the wait queue.'),
  }),
);
export const acquiredLock = named(
  'AcquiredLock',
  z.object({ lock: text, token, ttl_ms: integer, lease: integer, revision: integer, leader }),
);
