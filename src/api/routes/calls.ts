import { z } from 'zod';
import { jsonBody } from '../core/request-body.ts';
import {
  repeatAloneStatus,
  shareableRoutes,
  sharedCallsMax,
  sharedReadMaxLength,
  sharedRequestMaxBytes,
} from '../core/shared-calls.ts';
import { integer } from '../schemas/fields.ts';
import type { RouteGroup } from './definition.ts';

const text = z
  .string()
  .refine(value => value.isWellFormed(), { error: 'which contains an unpaired surrogate' });

const callSchema = z.strictObject({
  method: z.enum(['GET', 'POST']),
  path: z.string().regex(/^\/[!-~]*$/, { error: 'expected a percent-encoded path' }),
  body: text.optional(),
  deadlineMs: z.number().optional(),
  idempotencyKey: text.optional(),
});

const callsSchema = z.strictObject({ calls: z.array(callSchema).min(1).max(sharedCallsMax) });

export const callsGroup = {
  tag: 'Calls',
  description: 'Several independent calls in one request.',
  routes: {
    'POST /v1/calls': {
      id: 'runCalls',
      summary: 'Run independent calls concurrently',
      description:
        'Each call has its own permission, deadline and outcome. Results are sent as soon as they ' +
        `are known, in any order. Routes: \`${shareableRoutes.join('`, `')}\`.`,
      // A caller without a valid token must not be able to start many calls at once.
      permission: 'authenticated',
      retryHint:
        'Give each call that writes its own "idempotencyKey". Retry a call that has no result only with that key.',
      body: {
        ...jsonBody(callsSchema, '{"calls":[{"method":"GET","path":"/v1/kv?prefix=a"}]}'),
        getLimit: () => ({
          maxBytes: sharedRequestMaxBytes,
          hint: 'Send fewer calls at once, and large ones in requests of their own.',
        }),
      },
      inputs: {
        path: 'The path with its query.',
        body: 'The JSON body, as a string.',
        deadlineMs: "Like `X-Deadline-Ms`. Defaults to the request's.",
        idempotencyKey: 'Like `Idempotency-Key`.',
      },
      responseHeaders: ['X-Raft-Gateway'],
      responses: () => ({
        200: {
          events: {
            results: z.array(
              z.object({
                call: integer.describe('The position in `calls`, from 0.'),
                status: integer.describe(
                  `The HTTP status. ${repeatAloneStatus} asks to repeat a read in its own ` +
                    `request, usually because its response has over ${sharedReadMaxLength} characters.`,
                ),
                body: z.unknown().describe("The route's response or error."),
              }),
            ),
          },
        },
      }),
    },
  },
} satisfies RouteGroup;
