import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import pLimit from 'p-limit';
import { unlessAborted } from '../../../src/common/platform/abort.ts';
import { type Client, createClient } from '../../../src/sdk/client.ts';
import type * as Jobs from '../../../src/sdk/jobs/index.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { TestCluster } from '../../fixtures/test-cluster.ts';
import { until } from '../../fixtures/until.ts';
import { clientRows, compose } from './client-rows.ts';
import { type Fault, FaultyEndpoint, faults } from './faulty-endpoint.ts';
import { flowRows, jobRows, queueRows } from './queue-rows.ts';
import {
  assertEndpointError,
  catchError,
  type Entry,
  listRows,
  local,
  type Row,
  type Step,
} from './row.ts';
import { eventRows, handlerRows, workerRows } from './worker-rows.ts';

/*
 * Every public call that uses HTTP, against each way in which an endpoint can fail. The types of the
 * tables require an entry for each export and method, so the build fails if a new one has none.
 */

const jobsRows: Record<keyof typeof Jobs, Entry> = {
  Queue: { ...queueRows, job: jobRows },
  Worker: { ...workerRows, handler: handlerRows },
  QueueEvents: eventRows,
  FlowProducer: flowRows,
  connect: local,
  ClusterError: local,
  InvalidArgumentError: local,
  JobEnded: local,
  RequestProblem: local,
  PostponeError: local,
  RetryError: local,
  UnrecoverableError: local,
};
const rows = listRows({ client: clientRows, ...jobsRows });

/** Rows wait side by side, but only a few prepare at once, so that the gateway stays responsive. */
const limitPreparation = pLimit(6);
/** Names the row that hangs. The slowest take the 30 s of a worker's requests. */
const checkMaxMs = 80_000;
const timeoutsMs = { withGateway: 60_000, alone: 5000 };

const fileScope = new TeardownScope();
let gatewayUrl: string;
let direct: Client;
let runCount = 0;

test.before(async () => {
  const workloads = { drivers: ['mock'], allow: { images: ['web'] } };
  const cluster = await TestCluster.create(fileScope, { count: 1, timing: 'default', workloads });
  const file = join(cluster.folder, 'machine.mjs');
  const source = new URL('../client/stock-machine.js', import.meta.url);
  writeFileSync(file, `export { stock as default } from '${source}';`);
  cluster.extraFlags.set('n0', ['--machine', file]);
  cluster.startServer('n0');
  cluster.startGateway();
  await cluster.leader();
  gatewayUrl = cluster.url;
  direct = createClient({ endpoints: [gatewayUrl], timeoutMs: timeoutsMs.withGateway });
  fileScope.teardown(() => direct.close());
  await until('a node with the driver', () =>
    direct.services.deploy(compose, { name: 'first' }).catch(() => undefined),
  );
});
test.after.always(() => fileScope.end());

async function checkFailover(step: Step, fault: Fault): Promise<void> {
  if (step.type === 'background') return step.continues();
  if (step.type === 'read') return assert.deepEqual(await step.call(), step.expected);
  // Only a 404 proves that a bulk action did not run. The caller's next call goes to the gateway.
  if (step.type === 'bulk' && fault !== '404 HTML') {
    await assert.rejects(step.call(), { code: 'outcomeUnknown', outcome: 'unknown' });
  }
  await step.call();
  assert.ok(await step.isAppliedOnce(), 'the write was not applied exactly once');
}

async function checkFailure(step: Step, fault: Fault): Promise<void> {
  if (step.type === 'background') return step.fails();
  const outcome = assertEndpointError(await catchError(step.call()));
  if (step.type === 'read' || fault === '404 HTML') assert.equal(outcome, 'rejected');
  if (step.type !== 'read' && outcome === 'rejected') {
    assert.equal(await step.isAppliedOnce(), false, 'a rejected write was applied');
  }
}

async function runRow(row: Row, fault: Fault, mode: keyof typeof timeoutsMs): Promise<void> {
  const scope = new TeardownScope();
  const prepare = async () => {
    const endpoint = await FaultyEndpoint.start(gatewayUrl, fault);
    scope.teardown(() => endpoint.close());
    let onRetry: (error: unknown) => void = () => undefined;
    const firstRetry = new Promise<unknown>(resolve => {
      onRetry = resolve;
    });
    const timeoutMs = timeoutsMs[mode];
    const endpoints = mode === 'alone' ? [endpoint.url] : [endpoint.url, gatewayUrl];
    const client = createClient({ endpoints, timeoutMs, onRetry });
    scope.teardown(() => client.close());
    // Leaves a working connection for the call to use.
    await client.kv.get('a');
    runCount += 1;
    const name = `row-${runCount}-x`;
    const context = { client, direct, gatewayUrl, endpoint, name, timeoutMs, firstRetry, scope };
    const step = await row(context);
    endpoint.fail();
    return { step, endpoint };
  };
  try {
    const { step, endpoint } = await limitPreparation(prepare);
    const check = mode === 'alone' ? checkFailure(step, fault) : checkFailover(step, fault);
    await unlessAborted(check, AbortSignal.timeout(checkMaxMs));
    assert.ok(endpoint.faultCount > 0, 'no request met the fault');
  } finally {
    await scope.end();
  }
}

for (const [name, row] of rows) {
  test(`${name} fails over from a faulty endpoint, and has an honest error without another`, async t => {
    const runs = faults.flatMap(fault =>
      (['withGateway', 'alone'] as const).map(mode =>
        t.notThrowsAsync(runRow(row, fault, mode), `${fault}, ${mode}`),
      ),
    );
    await Promise.all(runs);
  });
}
