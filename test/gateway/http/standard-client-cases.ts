import assert from 'node:assert/strict';
import type { IncomingMessage } from 'node:http';
import type { Problem } from '../../../src/api/core/problem.ts';
import { toProblemResponse } from '../../../src/gateway/http/event-source.ts';
import type { Case } from '../../fixtures/cases.ts';
import { withEmbeddedGateway } from '../auth/secured-gateway.ts';

const respond = (status: number, id: string | undefined) =>
  toProblemResponse(
    {
      method: 'GET',
      headers: { accept: 'text/event-stream', 'last-event-id': id },
    } as unknown as IncomingMessage,
    { status } as Problem,
  );

export const standardClientCases: readonly Case[] = [
  {
    title: 'an EventSource that resumes is refused only for a fault of its own, and keeps its ID',
    run: () => {
      for (const status of [429, 500, 503]) {
        assert.equal(respond(status, '7@h').status, 200);
        assert.match(respond(status, '7@h').body, /^id:7@h\nevent:unavailable$/m);
        assert.equal(respond(status, undefined).status, status);
      }
      for (const status of [401, 410]) assert.equal(respond(status, '7@h').status, status);
    },
  },
  {
    title: 'no cache may store a value, a page or an error',
    run: () =>
      withEmbeddedGateway('connect', async gateway => {
        await gateway.status('', 'PUT /v1/kv/a', {});
        for (const path of ['kv/a', 'kv/missing', 'entries']) {
          const response = await gateway.send('', `GET /v1/${path}`);
          await response.arrayBuffer();
          assert.equal(response.headers.get('cache-control'), 'no-store', path);
        }
      }),
  },
];
