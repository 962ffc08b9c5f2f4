import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { connectToFakeServers } from '../../fixtures/fake-servers.ts';
import { until } from '../../fixtures/until.ts';

test('a watch on a new client is opened only after the client has looked up the cluster ID', async t => {
  const calls: string[] = [];
  const client = await connectToFakeServers(t, [
    {
      DescribeServer: (_, callback) => {
        setTimeout(() => {
          calls.push('described');
          callback(null, { description: { server: 'n0', facts: [] } });
        }, 100);
      },
      Watch: () => void calls.push('watch'),
    },
  ]);
  const filter = {
    start: encodeUtf8('a'),
    end: encodeUtf8('b'),
    puts: true,
    deletes: true,
    withPrevious: false,
  };
  client.watch({ machine: 'keys', filter, after: 0, onChanges: () => undefined, onEnd: t.log });
  await until('the watch to open', () => calls.includes('watch'));
  t.is(calls[0], 'described');
});
