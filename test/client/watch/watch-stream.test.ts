import test from 'ava';
import { encodeUtf8 } from '../../../src/common/codec/byte-string.ts';
import { scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { encodeChange } from '../../../src/machines/runtime/query.ts';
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

test.serial('a large reply waits for its turn, and later replies stay behind it', async t => {
  const event = { cursor: 1, atMs: 1, queue: 'q', fields: [] };
  const change = encodeChange('bullmq', event as never);
  const client = await connectToFakeServers(t, [
    {
      Watch: call => {
        for (const [index, count] of [1, 1000, 1].entries())
          call.write({ changes: new Array(count).fill(change), through: index + 1 });
      },
    },
  ]);
  const order: (number | string)[] = [];
  function* blockLine() {
    while (order.length === 0) yield;
    for (let turn = 0; turn < 20; turn += 1) {
      let hasTurned = false;
      setImmediate(() => {
        hasTurned = true;
      });
      while (!hasTurned) yield;
    }
    order.push('earlier work');
  }
  void scheduler.run('changes', blockLine());
  const onChanges = ({ length }: readonly unknown[]) => void order.push(length);
  client.watch({ machine: 'bullmq', filter: { queue: 'q' }, after: 0, onChanges, onEnd: t.log });
  await until('all replies', () => order.length === 4);
  t.deepEqual(order, [1, 'earlier work', 1000, 1]);
});
