import { z } from 'zod';
import type { OperationGroup } from '../operation.ts';
import { anyJson, flag, integer, leader, logIndex, named, text } from './fields.ts';
import { addedJob, jobInputs } from './job-fields.ts';
import { item, keyInputs, prev, valueFields, versionFields } from './keys.ts';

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
  grant: { lease: integer, ttl_ms: integer },
  revoke: { ended: integer },
  acquire: lockFields,
  renew: lockFields,
  release: {},
  guard: {},
  add_jobs: { jobs: z.array(addedJob) },
  complete_job: {},
  call: { result: anyJson.optional() },
};
const result = named(
  'OperationResult',
  z.union(
    Object.entries(resultFields).map(([op, fields]) => z.object({ op: z.literal(op), ...fields })),
  ),
);

export const transactions: OperationGroup = {
  tag: 'Transactions',
  description: 'Atomic changes across keys, leases, locks, jobs, the journal and state machines.',
  operations: {
    'POST /v1/txn': {
      id: 'runTransaction',
      summary: 'Run a transaction',
      description:
        'Runs `then` if all comparisons hold, otherwise `else`. If an operation fails, the ' +
        'transaction has no effect.',
      inputs: {
        ...jobInputs,
        ...keyInputs,
        type: 'The content type of a value, or the type of a job.',
        ttlMs: 'The lifetime of a lease, or how long a job may wait.',
        compare: 'Each comparison selects keys, a lock, a job or a lease, and tests one field.',
        is: 'The comparison operator. Defaults to `=`.',
        ttl: 'The lifetime in seconds.',
        value_base64: 'A binary value, instead of `value`.',
        wait: 'Join the wait queue of a held lock instead of failing.',
      },
      responses: {
        200: z.object({
          succeeded: flag.describe('All comparisons held.'),
          revision: integer.nullable().describe('Null if no keys were involved.'),
          results: z.array(result),
          index: logIndex,
          leader,
        }),
      },
      errors: [
        ...(['aborted', 'notANumber', 'rangeTooLarge', 'lockHeld', 'staleToken'] as const),
        ...(['leaseNotFound', 'leaseIsPrivate', 'idConflict', 'parentNotFound'] as const),
        ...(['reservedId', 'queueFull', 'machineNotFound', 'machineFailed'] as const),
      ],
    },
  },
};
