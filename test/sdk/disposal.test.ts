import { once } from 'node:events';
import test from 'ava';
import { createClient } from '../../src/sdk/client.ts';
import { Queue, Worker } from '../../src/sdk/jobs/index.ts';
import { startCluster } from '../../src/testing/index.ts';

test('await using ends each resource of the SDK with its block', async t => {
  let url = '';
  {
    await using cluster = await startCluster({ servers: 1 });
    const { endpoints } = cluster;
    url = `${endpoints[0]}/readyz`;
    await using observer = createClient({ endpoints });
    const listHeld = async () => [
      await observer.locks.get('lock'),
      await observer.election('boss').leader(),
      await observer.kv.get('presence'),
    ];
    const ends: Promise<unknown>[] = [];
    {
      await using client = createClient({ endpoints });
      {
        await using _lock = await client.locks.acquire('lock');
        await using _leadership = await client.election('boss').campaign('me');
        await using lease = await client.leases.grant();
        await client.kv.put('presence', 'here', { lease: lease.id });
        await using tail = client.log.tail();
        await using queue = new Queue(client, 'work');
        await using worker = new Worker(client, 'work', () => 'done');
        ends.push(tail.next(), once(worker, 'closed'));
        t.like(await queue.finished((await queue.add('type', {})).id), { result: 'done' });
        t.false((await listHeld()).includes(undefined));
      }
      t.deepEqual(await listHeld(), [undefined, undefined, undefined]);
      t.like(await Promise.all(ends), [{ done: true }]);
      await client.locks.acquire('lock');
    }
    t.is(await observer.locks.get('lock'), undefined);
  }
  await t.throwsAsync(fetch(url));
});
