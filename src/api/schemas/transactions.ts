import { z } from 'zod';
import { toComponentName } from '../core/json-schema.ts';
import { anyJson, flag, integer, named, text } from './fields.ts';
import { addedJob } from './jobs.ts';
import { item, prev, valueFields, versionFields } from './keys.ts';

const metadata = z.object({ ...versionFields, lease: integer.optional() });
const lockFields = { token: integer.optional(), lease: integer, ttl_ms: integer };

/** The fields of each operation's result. */
const resultFields: Readonly<Record<string, z.ZodRawShape>> = {
  put: { ...metadata.shape, prev },
  delete: {
    deleted: z.union([flag, integer]).describe('A boolean for one key, a count for a range.'),
    prev: z.array(item).optional(),
  },
  get: { exists: flag, ...valueFields, ...metadata.partial().shape },
  range: { count: integer, keys: z.array(item) },
  incr: { value: text, ...metadata.shape },
  put_all: { batch: text, first: integer, last: integer },
  put_batches: { batch: text, first: integer, last: integer },
  delete_stream: { deleted: flag },
  open_consumer: { next: integer },
  move_consumer: {},
  fail_consumer: {},
  remove_consumer: {},
  grant: { lease: integer, ttl_ms: integer },
  revoke: { ended: integer },
  acquire: lockFields,
  renew: lockFields,
  release: {},
  guard: {},
  add_jobs: { jobs: z.array(addedJob) },
  complete_job: {},
  complete_step: {},
  send: {},
  cancel_job: {},
  promote_job: {},
  call: { result: anyJson.optional() },
};
export const operationResult = named(
  'OperationResult',
  z.union(
    Object.entries(resultFields).map(([op, fields]) =>
      named(toComponentName(op, 'Result'), z.object({ op: z.literal(op), ...fields })),
    ),
  ),
);
