import { z } from 'zod';
import { type ProblemCode, problemTypes } from '../../api/core/problem.ts';
import { advice, integer, named, text } from '../../api/schemas/fields.ts';
import { type ResponseHeader, referToHeaders } from '../../api/schemas/headers.ts';
import type { Route } from '../http/route.ts';

export const problemSchema = named(
  'Problem',
  z
    .object({
      type: text,
      title: text,
      status: integer,
      detail: text.describe('What failed.'),
      code: text.describe('The error code to branch on. Later versions may add codes.'),
      outcome: z
        .enum(['rejected', 'unknown'])
        .describe('`rejected`: the request had no effect. `unknown`: it may have committed.'),
      hint: text.describe('What to do.'),
      msg: text.describe('The same as `detail`.'),
      request: text.describe("The request ID, as it appears in the gateway's log."),
      batch: text.optional().describe('The ID for `GET /v1/batches/{uuid}`.'),
      state: text.optional().describe('Sent with `batchNotFound`.'),
      last_shared: integer.optional().describe('Sent with `restored`, if it is known.'),
      last: integer.optional().describe('Sent with `streamConflict`.'),
      oldest_revision: integer.optional().describe('Sent with `forgotten`.'),
      advice,
      reason: text
        .optional()
        .describe(
          "Sent with `machineFailed`: the thrown error's `code`. Sent with `deploymentNotFound` for logs: why servers could not be reached. Sent with `jobNotFound` after a wait: the state in which the job ended before it was removed.",
        ),
      leader: text.optional().describe('Sent with `notLeader`.'),
      leader_address: text.optional().describe('Sent with `notLeader`.'),
    })
    .describe('An error (RFC 9457).'),
);

const anyRequestCodes: readonly ProblemCode[] = [
  ...(['badParameter', 'badBody', 'foreignHost', 'foreignOrigin'] as const),
  ...(['overloaded', 'tooManyConnections'] as const),
];
const clusterCodes: readonly ProblemCode[] = [
  ...(['unauthenticated', 'permissionDenied', 'noLeader', 'serverUnreachable', 'level'] as const),
];
const bodyCodes: readonly ProblemCode[] = [
  ...(['badJson', 'wrongShape', 'tooLarge', 'wrongContentType', 'requestTimeout'] as const),
  'notImplemented',
];
const writeCodes: readonly ProblemCode[] = [
  ...(['keyConflict', 'idempotencyFull', 'invalidOperation', 'diskFull', 'quotaExceeded'] as const),
  'tooMuch',
];

/** Lists the error codes that follow from a route's declaration. */
export const listCommonErrors = (route: Route, hasBody: boolean): ProblemCode[] => [
  ...anyRequestCodes,
  ...(route.permission === 'public' ? [] : clusterCodes),
  ...(route.method === 'get' ? [] : (['missingHeader'] as const)),
  ...(hasBody ? bodyCodes : []),
  ...(route.isWrite ? writeCodes : []),
  ...(route.isWrite || route.retryHint !== undefined ? (['outcomeUnknown'] as const) : []),
  ...('consistency' in route.query.shape ? (['tooStale', 'unknownServer'] as const) : []),
];

const headersByStatus: Readonly<Record<number, readonly ResponseHeader[]>> = {
  401: ['WWW-Authenticate'],
  412: ['ETag'],
  429: ['Retry-After'],
  503: ['Retry-After'],
};

const content = {
  'application/problem+json': { schema: { $ref: '#/components/schemas/Problem' } },
};

/** Builds error responses. Operations with the same codes for a status share one component. */
export class ErrorResponses {
  readonly components: Record<string, object> = {
    OtherError: { description: 'Another error.', headers: referToHeaders([]), content },
  };

  /** Returns one response for each status of the codes, and a default response. */
  describe(codes: readonly ProblemCode[]): Record<string, object> {
    const uniqueCodes = [...new Set(codes)];
    const statuses = new Set(uniqueCodes.map(code => problemTypes[code].status));
    const responses = [...statuses].map(status => {
      const statusCodes = uniqueCodes.filter(code => problemTypes[code].status === status);
      return [status, this.#share(status, statusCodes)];
    });
    return { ...Object.fromEntries(responses), default: referTo('OtherError') };
  }

  #share(status: number, codes: readonly ProblemCode[]): object {
    const name = codes.join('-');
    this.components[name] ??= {
      description: codes.map(code => `- \`${code}\`: ${problemTypes[code].title}`).join('\n'),
      headers: referToHeaders(headersByStatus[status] ?? []),
      content,
      'x-codes': codes,
    };
    return referTo(name);
  }
}

const referTo = (name: string): object => ({ $ref: `#/components/responses/${name}` });
