import { z } from 'zod';
import { jsonBody } from '../core/request-body.ts';
import { appendOrderQuery } from '../journal/append-order.ts';
import { flag, integer, leader, logIndex } from '../schemas/fields.ts';
import { readTransaction } from '../txn/read.ts';
import { transactionSchema } from '../txn/schema.ts';
import type { RouteGroup } from './definition.ts';
import { jobInputs, keyInputs } from './inputs.ts';

const exampleBody =
  '{"compare":[{"key":"owner","exists":false}],"then":[{"op":"put","key":"owner","value":"me"}]}';

export const transactionsGroup = {
  tag: 'Transactions',
  description: 'Atomic changes across keys, leases, locks, jobs, the journal and state machines.',
  routes: {
    'POST /v1/txn': {
      id: 'runTransaction',
      summary: 'Run a transaction',
      isEssential: 'perOperation',
      description:
        'Runs `then` if all comparisons hold, otherwise `else`. If an operation fails, the ' +
        'transaction has no effect.',
      permission: 'perOperation',
      query: appendOrderQuery,
      retryMayChangeQuery: true,
      body: {
        ...jsonBody(transactionSchema, exampleBody, { isLarge: true }),
        parse: readTransaction,
      },
      isWrite: true,
      retryHint:
        'Read the affected data before retrying. A transaction is safe to retry if it ' +
        'compares the mod_revision of a key that it writes.',
      inputs: {
        ...jobInputs,
        ...keyInputs,
        type: 'The content type of a value, or the type of a job.',
        ttlMs: 'The lifetime of a lease, or how long a job may wait.',
        batch: 'A new UUID, as the ID of the batch that the first operation appends.',
        follows: 'Run only if the batch with this ID is among the latest 100,000 stored.',
        compare: 'Each comparison selects keys, a lock, a job or a lease, and tests one field.',
        is: 'The comparison operator. Defaults to `=`.',
        ttl: 'The lifetime in seconds.',
        value_base64: 'A binary value, instead of `value`.',
        wait: 'Join the wait queue of a held lock instead of failing.',
      },
      responses: ({ operationResult }) => ({
        200: z.object({
          succeeded: flag.describe('All comparisons held.'),
          revision: integer.nullable().describe('Null if no keys were involved.'),
          results: z.array(operationResult),
          index: logIndex,
          leader,
          journal_epoch: z
            .string()
            .optional()
            .describe(
              'Set after a `move_consumer`. It changes when entries are trimmed or restored.',
            ),
        }),
      }),
      errors: [
        ...(['aborted', 'notANumber', 'rangeTooLarge', 'lockHeld', 'staleToken'] as const),
        ...(['leaseNotFound', 'leaseIsPrivate', 'idConflict', 'parentNotFound'] as const),
        ...(['jobNotFound', 'wrongState', 'preconditionFailed'] as const),
        ...(['reservedId', 'queueFull', 'machineNotFound', 'machineFailed'] as const),
      ],
    },
  },
} satisfies RouteGroup;
