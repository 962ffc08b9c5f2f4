import assert from 'node:assert/strict';
import { type CallKey, formatCallExpiry, parseCallKey } from '../../../src/common/call-key.ts';
import type { Case } from '../../fixtures/cases.ts';
import {
  failWith,
  type MockGateway,
  type MockRequest,
  respond,
  respondWithResult,
  withMockGateways,
} from './mock-gateways.ts';

const stampMs = 5_000_000_000_000;
const succeed: MockGateway = (_, response) => respondWithResult(response, {});

/** Refuses the first stamp as a gateway does. */
const refuseStamp =
  (windowMs: number): Exclude<MockGateway, 'dead'> =>
  (request, response) => {
    const detail = `the cluster has no record of whether the write took effect: ${formatCallExpiry({ stampMs, windowMs })}`;
    if (readCall(request).stampMs < stampMs)
      respond(response, { code: 'outcomeUnknown', detail }, 504);
    else respondWithResult(response, {});
  };

const readCall = ({ headers }: MockRequest): CallKey =>
  parseCallKey(String(headers['idempotency-key'])) ?? assert.fail('the write names no slot');

export const callSlotCases: readonly Case[] = [
  {
    title: 'a client uses as many slots as it has writes in flight',
    run: () =>
      withMockGateways([succeed], async ({ client, requests }) => {
        for (let round = 0; round < 4; round += 1)
          await Promise.all(['a', 'b', 'c'].map(key => client.kv.put(key, 'value')));
        const calls = requests.map(readCall);
        assert.equal(new Set(calls.map(({ slot }) => slot)).size, 3);
        assert.equal(new Set(calls.map(({ slot, sequence }) => `${slot} ${sequence}`)).size, 12);
      }),
  },
  {
    title: "a client whose stamp is refused adopts the cluster's clock",
    run: () =>
      withMockGateways([refuseStamp(600_000)], async ({ client, requests }) => {
        await client.kv.put('key', 'value');
        await client.kv.put('key', 'value');
        assert.deepEqual(
          requests.map(request => readCall(request).sequence),
          [1, 1, 2],
        );
      }),
  },
  {
    title:
      'a write whose result the cluster has dropped ends as unknown, without a further attempt',
    run: () =>
      withMockGateways([refuseStamp(0)], async ({ client, requests }) => {
        await assert.rejects(client.kv.put('key', 'value'), { code: 'outcomeUnknown' });
        assert.equal(requests.length, 1);
      }),
  },
  {
    title: 'a consumer opens again if the cluster has dropped the result of its first attempt',
    run() {
      const gateway: MockGateway = (request, response) =>
        readCall(request).sequence === 1
          ? refuseStamp(0)(request, response)
          : respond(response, { code: 'permissionDenied', detail: 'the second call' }, 403);
      return withMockGateways([gateway], async ({ client }) => {
        const codes: unknown[] = [];
        const onError = (error: unknown) => codes.push(Object(error).code);
        const running = client.log.consume('name', () => undefined, { onError });
        await assert.rejects(running, { code: 'permissionDenied' });
        assert.deepEqual(codes, ['outcomeUnknown']);
      });
    },
  },
  {
    title: 'a write that may have run does not take a new stamp',
    run: () =>
      withMockGateways([failWith(502), refuseStamp(600_000)], async ({ client, requests }) => {
        await assert.rejects(client.kv.put('key', 'value'), { code: 'outcomeUnknown' });
        assert.equal(requests.length, 2);
      }),
  },
];
