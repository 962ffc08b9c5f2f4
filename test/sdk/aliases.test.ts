import test from 'ava';
import * as sdk from '../../src/sdk/client.ts';
import { Queue } from '../../src/sdk/jobs/index.ts';
import { withMockGateway } from './jobs/mock-gateway.ts';

test('each deprecated SDK export is the same function or class as the export that replaces it', t => {
  t.is(sdk.utf8BytesOf, sdk.encodeUtf8);
  t.is(sdk.byteStringOf, sdk.toByteString);
  t.is(sdk.bytesOf, sdk.toBuffer);
  t.is(sdk.UnfitKey, sdk.KeyValueError);
  t.is(new sdk.KeyValueError().name, 'UnfitKey');
});

test('deprecated ClusterClient methods delegate to their replacements', t => {
  for (const [deprecated, replacement] of [
    ['openedDoor', 'registerGateway'],
    ['list', 'setSeedServers'],
    ['stillHolds', 'hasDataDirectory'],
  ] as const) {
    const received: unknown[] = [];
    const spy = { [replacement]: (value: unknown) => received.push(value) };
    Reflect.apply(sdk.ClusterClient.prototype[deprecated], spy, ['argument']);
    t.deepEqual(received, ['argument'], deprecated);
  }
});

test('Queue takes its request timeout from requestTimeoutMs or the alias patienceMs, and throws if both options are set', t =>
  withMockGateway(
    () => undefined,
    async url => {
      for (const options of [{ patienceMs: 50 }, { requestTimeoutMs: 50 }]) {
        const message = /timed out after \d{1,2} ms/;
        await t.throwsAsync(new Queue(url, 'q', options).get('a'), { message });
      }
      const both = { patienceMs: 50, requestTimeoutMs: 50 };
      t.throws(() => new Queue(url, 'q', both), { code: 'invalidArgument' });
    },
  ));
