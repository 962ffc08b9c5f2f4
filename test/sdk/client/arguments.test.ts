import test from 'ava';
import { createClient } from '../../../src/sdk/client.ts';
import { createToken } from '../../../src/security/token.ts';
import { withMockGateways } from './mock-gateways.ts';

const invalid = (message: RegExp) => ({ code: 'invalidArgument', message });

test('createClient rejects invalid options, and quotes no secret', t => {
  const endpoints = ['http://127.0.0.1:8000'];
  const { token } = createToken();
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [undefined, /options is missing/],
    [{}, /exactly one of endpoints, cluster/],
    [{ endpoint: endpoints }, /did you mean "endpoints"/],
    [{ url: endpoints[0] }, /use "endpoints"/],
    [{ endpoints: endpoints[0] }, /expected an array/],
    [{ endpoints: [] }, /endpoints is empty/],
    [{ endpoints: [`https://me:${token}@127.0.0.1`] }, /endpoints\.0 is invalid/],
    [{ endpoints: [...endpoints, 'https://127.0.0.1:8001'] }, /mixes/],
    [{ endpoints, token }, /require an https/],
    [{ endpoints: ['https://127.0.0.1:8000'], token: `${token}x` }, /malformed/],
    [{ endpoints, timeout: 5 }, /did you mean "timeoutMs"/],
    [{ endpoints, timeoutMs: Number.POSITIVE_INFINITY }, /from 1 to 600000/],
    [{ cluster: endpoints[0] }, /connect\(\)/],
  ];
  for (const [options, message] of cases) {
    const error = t.throws(() => createClient(options as never), invalid(message));
    t.false(error.message.includes(token));
  }
});

test('invalid arguments are rejected with their path and a hint, before anything is sent', async t => {
  await withMockGateways([() => t.fail('a request was sent')], async ({ client }) => {
    const { kv, log, leases, services } = client;
    const bad = (value: unknown) => value as never;
    const circular: Record<string, unknown> = {};
    circular['self'] = circular;
    const transact = (request: unknown) => () => client.transaction(bad(request));
    const cases: readonly (readonly [() => unknown, RegExp])[] = [
      [() => kv.get(bad(7)), /kv\.get: key is 7, expected a string/],
      [() => kv.get(''), /key is empty/],
      [() => kv.get('\ud800'), /surrogate/],
      [() => kv.get('a', bad(new AbortController().signal)), /expected an object \{ signal/],
      [() => kv.get('a', bad({ consistency: 'locl' })), /did you mean "local"/],
      [() => kv.put('a', bad(undefined)), /value is missing/],
      [() => kv.put('a', { list: [Number.NaN] }), /value\.list\.0 is NaN/],
      [() => kv.put('a', new Map()), /type Map/],
      [() => kv.put('a', Promise.resolve()), /type Promise/],
      [() => kv.put('a', { data: Buffer.of(1) }), /value\.data has the type Uint8Array/],
      [() => kv.put('a', circular), /circular/],
      [() => kv.text().put('a', bad(1)), /expected a string/],
      [() => kv.put('a', '', bad({ ttl: 5 })), /did you mean "ttlMs"/],
      [() => kv.put('a', '', { ttlMs: 5, lease: 1 }), /at most one of ttlMs, lease/],
      [() => kv.put('a', '', bad({ fence: 9 })), /held lock/],
      [() => kv.put('a', '', bad({ fence: { job: 7, token: 1 } })), /fence\.job is 7/],
      [() => kv.put('a', '', bad({ fence: { job: 'j', name: 'l', token: 1 } })), /unknown option/],
      [
        () => kv.put('a', '', bad({ fence: { id: 'j', queue: 'q', name: 'n', token: 1 } })),
        /fence is a job/,
      ],
      [() => kv.compareAndSet('a', bad({}), ''), /exactly one of exists/],
      [() => log.trim(bad({ stream: 'a', fence: {} })), /option "fence"; expected one of/],
      [() => kv.increment('a', 0.5), /expected an integer/],
      [() => kv.list(bad({})), /exactly one of prefix, start/],
      [() => kv.scan(bad({ prefx: 'a' })).next(), /did you mean "prefix"/],
      [() => kv.deleteRange({ prefix: '' }), /to delete all keys/],
      [() => kv.deleteRange(bad({})), /exactly one of/],
      [() => kv.deleteRange(bad({ start: 'a' })), /both start and end/],
      [() => kv.watch(bad({})), /exactly one of key, prefix, start/],
      [() => kv.watch({ key: 'a', after: 1, includeExisting: true }), /at most one of/],
      [() => log.append(bad({ a: 1 })), /expected an array/],
      [() => log.append([]), /entries is empty/],
      [() => log.append([[]]), /entries\.0 is an array, expected an object/],
      [() => log.tail({ from: 0 }), /at least 1/],
      [transact(JSON.parse('{"then":[]}')), /use "success"/],
      [transact({ success: [{ op: 'putt' }] }), /success\.0\.op .*did you mean "put"/],
      [transact({ failure: [{ op: 'deleteRange', prefix: '' }] }), /to delete all keys/],
      [transact({ compare: [{ exists: true }] }), /compare\.0 needs exactly one of key/],
      [() => client.lock('a', bad(undefined)), /expected a function/],
      [() => client.lock('..', () => 0), /other than/],
      [() => client.lock('a', () => 0, { ttlMs: 10 }), /from 100 to/],
      [() => client.election('a').campaign(bad(undefined)), /holder is missing/],
      [() => leases.revoke(bad('7')), /lease ID/],
      [() => services.restart('shop', bad({ servce: 'web' })), /did you mean "service"/],
    ];
    for (const [call, message] of cases) await t.throwsAsync(async () => call(), invalid(message));
  });
});
