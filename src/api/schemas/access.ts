import { z } from 'zod';
import { flag, integer, leader, named, text, texts, time } from './fields.ts';

export const changedName = z.object({ name: text, leader });
export const user = named('User', z.object({ name: text, roles: texts, created_at: time }));
export const role = named('Role', z.object({ name: text, grants: texts, built_in: flag }));
export const expiry = time.nullable().describe('Null if the token never expires.');
export const token = named(
  'Token',
  z.object({
    id: text,
    user: text,
    label: text,
    created_at: time,
    expires_at: expiry,
    revoked_at: time.nullable(),
    last_used_at: time.nullable().describe('Up to 5 minutes early. Null if no use is recorded.'),
  }),
);
export const auditRecord = named(
  'AuditRecord',
  z.object({ number: integer, at: time, author: text, action: text }),
);
