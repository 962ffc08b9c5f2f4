import { join } from 'node:path';
import test from 'ava';
import { featureLevels } from '../../../src/common/feature-levels.ts';
import { connect, PostponeError } from '../../../src/sdk/jobs/index.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { inTrace, registerOpenTelemetry } from './open-telemetry.ts';
import { QueueFixture } from './queue-fixture.ts';

test('below feature level 13, jobs run without traces and error details, and new calls fail with level', async t => {
  registerOpenTelemetry();
  process.env['GOSSIP_RAFT_FEATURE_LEVEL'] = String(featureLevels.jobNotes - 1);
  const cluster = await TestCluster.start(t, { count: 1 });
  const grpc = connect({ config: join(cluster.folder, 'client.json') });
  t.teardown(() => grpc.close());
  for (const target of [grpc, cluster.url]) {
    const fixture = new QueueFixture(t, target);
    const { queue } = fixture;
    const worker = fixture.work(({ attempt }) => {
      throw attempt === 1 ? new PostponeError({ delayMs: 1 }) : new Error('broken');
    });
    const refusal = new Promise(resolve => worker.once('failed', (_, error) => resolve(error)));
    const { id } = await inTrace('1', () => queue.add('a', 1, { maxAttempts: 2 }));
    const { state, trace, attempts } = await queue.finished(id);
    t.like(await refusal, { code: 'level' });
    t.deepEqual([state, trace, attempts[1]?.stack], ['dead', undefined, undefined]);
    t.regex(attempts.map(({ error }) => error).join(), /^the job cannot be postponed.*,broken$/);
    await t.throwsAsync(queue.configure({ groupOrdered: true, paused: true }), { code: 'level' });
    t.like(await queue.describe(), { paused: false, group_ordered: false });
    await worker.close();
  }
});
