import test from 'ava';
import { CallQueue, type SessionItem } from '../../../src/host/custom/call-queue.ts';
import { txn } from '../../fixtures/commands.ts';

function createCall(machine: string, sequence: number): SessionItem {
  const call = {
    op: 'custom.call',
    machine,
    command: 'run',
    input: undefined,
    minVersion: undefined,
  } as const;
  const item = { sequence, transaction: txn(call), idempotency: undefined };
  return { session: 1, owner: undefined, item };
}

test('the commands of one machine keep their order, and another machine waits for one of them', t => {
  const queue = new CallQueue();
  for (const sequence of [1, 2, 3, 4]) queue.add(createCall('slow', sequence), 'new');
  queue.add(createCall('other', 5), 'new');
  queue.add(createCall('slow', 2), 'new');
  t.like(queue.findBacklog(), { call: { machine: 'slow', command: 'run' } });
  queue.add(createCall('slow', 4), 'repeated');
  const order: number[] = [];
  while (queue.size > 0) {
    const [first] = queue.peekBatch() as [SessionItem];
    order.push(first.item.sequence);
    queue.delete(first);
  }
  t.deepEqual(order, [4, 5, 1, 2, 3]);
});
