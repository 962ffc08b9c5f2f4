import test from 'ava';
import { codecSchema } from '../../src/client/arguments/codec-schema.ts';
import * as embedded from '../../src/index.ts';
import {
  filterCodec,
  queryCodec,
  queryNames,
  watchNames,
} from '../../src/machines/runtime/query.ts';
import * as sdk from '../../src/sdk/client.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { keySelectorCases } from './kv/key-selector-cases.ts';

const [port = 0] = await freePorts(1);
const nodes = { n0: { host: '127.0.0.1', port } };
const client = new sdk.ClusterClient({
  clusterName: 'test',
  servers: [{ id: 'n0', ...nodes.n0 }],
  pendingMaxBytes: 1000,
  stallMs: 1000,
  connectsAtOnce: false,
});
test.after.always(() => client.close());

const options = { timeoutMs: 100 };
const keys = new sdk.TextKeys(client, options);
const leaseRead = { consistency: 'lease' };
const put = { op: 'keys.put', key: 'k', value: 'v', type: 'text/plain' };
const toTransaction = (operation: unknown) => ({ compare: [], success: [operation], failure: [] });
const watch = { machine: 'jobs', filter: {}, after: 0, onChanges: String, onEnd: String };
const invalidArgumentError = { instanceOf: sdk.InvalidArgumentError, code: 'invalidArgument' };

/** Calls a method as JavaScript would, without type checks. */
const call = async (target: object, method: string, values: readonly unknown[]) =>
  await Reflect.apply(Reflect.get(target, method), target, values);

const invalidCalls: readonly (readonly [object, string, readonly unknown[], string])[] = [
  [keys, 'deleteRange', ['cache/'], 'range is "cache/", expected an object { prefix'],
  [keys, 'deleteRange', [{ prefx: 'a' }], 'did you mean "prefix"?'],
  [keys, 'set', ['k', 'v', { ttl: 5 }], 'did you mean "ttlMs"?'],
  [keys, 'set', ['k', 'v', 5000], 'options is 5000'],
  [keys, 'set', ['k', { a: 1 }], 'value is an object'],
  [keys, 'get', ['k', { rev: 1 }], 'did you mean "revision"?'],
  [keys, 'add', ['k', 1n], 'by is a BigInt'],
  [keys, 'compact', [Number.NaN], 'revision is NaN'],
  [keys, 'list', [], 'prefix is missing'],
  [keys, 'deleteRange', [{ prefix: undefined }], 'range.prefix is undefined'],
  [keys, 'deleteRange', [{ start: 'a', end: undefined }], 'range.end is undefined'],
  [keys, 'read', [{ prefix: undefined }], 'options.prefix is undefined'],
  [keys, 'read', [{ modifiedFrom: undefined }], 'options.modifiedFrom is undefined'],
  [keys, 'get', ['k', { revision: undefined }], 'options.revision is undefined'],
  [keys, 'set', ['k', 'v', { lease: undefined }], 'options.lease is undefined'],
  [client, 'readEntries', [{ from: 1, limit: 1, stream: undefined }, 5], 'stream is undefined'],
  [
    client,
    'transact',
    [toTransaction(put), { ...options, idempotency: undefined }],
    'idempotency is undefined',
  ],
  [keys, 'read', [{ limit: 0 }], 'options.limit is 0'],
  [client, 'transact', [toTransaction(put), { timeout: 5 }], 'did you mean "timeoutMs"?'],
  [
    client,
    'transact',
    [{ ...toTransaction(put), compares: [] }, options],
    'did you mean "compare"?',
  ],
  [
    client,
    'transact',
    [toTransaction({ ...put, ttl: 5 }), options],
    'success.0 has an unknown option',
  ],
  [client, 'transact', [toTransaction({ ...put, op: 'put' }), options], 'did you mean "keys.put"?'],
  [client, 'transact', [toTransaction({ ...put, value: '日本' }), options], 'encodeUtf8'],
  [client, 'transact', [toTransaction({ ...put, wantsPrevious: 'no' }), options], 'true or false'],
  [
    client,
    'transact',
    [toTransaction({ op: 'keys.delete', start: 'a' }), options],
    'end is missing',
  ],
  [
    client,
    'transact',
    [toTransaction({ op: 'keys.delete', start: [], end: [] }), options],
    'an array',
  ],
  [client, 'transact', [toTransaction(null), options], 'success.0 is null'],
  [client, 'query', ['keys.rnage', {}, leaseRead, 100], 'did you mean "keys.range"?'],
  [client, 'query', ['jobs.queues', { qeue: 'a' }, leaseRead, 100], 'did you mean "queue"?'],
  [client, 'query', ['jobs.queues', {}, { consistency: 'strong' }, 100], 'lease, quorum'],
  [client, 'query', ['jobs.queues', {}, leaseRead], 'timeoutMs is missing'],
  [client, 'watch', [{ ...watch, filter: { queues: 'a' } }], 'did you mean "queue"?'],
  [client, 'changeMembers', [[{ type: 'add', id: 'n1' }], 100], 'changes.0.type is "add"'],
  [sdk, 'connect', [{ confg: 'a.json' }], 'did you mean "config"?'],
  [sdk, 'keyRange', [{ prefix: 'a', limit: 1 }], 'endOfPrefix'],
  [sdk, 'endOfPrefix', [[]], 'expected a ByteString'],
  [embedded, 'loadConfiguration', [], 'path is missing'],
  [embedded, 'runServer', [{ nodeID: 'n0' }], 'did you mean "nodeId"?'],
  [embedded, 'runGateway', [{ configuration: { nodes } }], 'loadConfiguration(file)'],
];

for (const [target, method, values, expected] of invalidCalls) {
  test(`${method}() throws InvalidArgumentError for a bad argument, with a message containing: ${expected}`, async t => {
    const error = await t.throwsAsync(call(target, method, values), invalidArgumentError);
    t.true(error.message.includes(expected), error.message);
  });
}

for (const { title, run } of keySelectorCases)
  test(title, t => t.notThrowsAsync(async () => run()));

test('every ClusterClient and TextKeys method that takes arguments throws InvalidArgumentError when passed null', async t => {
  for (const target of [client, keys]) {
    const members = Object.getOwnPropertyDescriptors(Object.getPrototypeOf(target));
    for (const [name, { value }] of Object.entries(members)) {
      if (typeof value !== 'function' || value.length === 0) continue;
      if (name === 'constructor') t.throws(() => new value(null), invalidArgumentError);
      else await t.throwsAsync(call(target, name, [null]), invalidArgumentError, name);
    }
  }
});

test('every query and watch filter has a schema that rejects unknown fields', t => {
  for (const codec of [...queryNames.map(queryCodec), ...watchNames.map(filterCodec)]) {
    const { error } = codecSchema(codec).safeParse({ misspelled: 1 });
    t.true(error?.issues.some(({ code }) => code === 'unrecognized_keys'));
  }
});

test('argument validation in transact() accepts a put operation that omits its boolean and optional fields', async t => {
  await t.throwsAsync(call(client, 'transact', [toTransaction(put), options]), {
    code: 'noLeader',
  });
});
