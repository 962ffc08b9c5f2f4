import { readFileSync } from 'node:fs';
import test from 'ava';
import type * as App from '../../../src/gateway/app.ts';
import type { GatewayContext } from '../../../src/gateway/http/context.ts';
import type * as Queries from '../../../src/machines/runtime/query.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import type * as RunSeed from '../../../src/simulation/run-seed.ts';
import { injectRequest } from '../../fixtures/inject-request.ts';
import { permissiveLimiter } from '../../gateway/in-memory-gateway.ts';
import type * as Harness from '../runtime/log-harness.ts';
import { ProjectCopy, readGuideFiles } from './project-copy.ts';

/* Builds and tests the example of docs/guides/custom-state-machines.md in a copy of the project. */

const project = new ProjectCopy();
test.before('the project compiles with the example machine', t => {
  t.is(project.run('typescript/bin/tsc', '-p', 'copy.json'), undefined);
});
test.after.always(() => project.remove());

/** Rewrites imports as the guide shows them, for a machine that lives in src/machines. */
const toGuideSource = (source: string): string =>
  source
    .replaceAll('../../../src/machines/', '../')
    .replaceAll('../../../src/', '../../')
    .replace(/import \{\n([^}]*),\n\}/, (_, names: string) => `import {${joinLines(names)} }`);
const joinLines = (names: string): string => names.replaceAll(/\n? +/g, ' ');

test('the counters.ts listing in the custom state machine guide matches the file that the tests run', t => {
  const source = toGuideSource(readFileSync('test/machines/example/counters.ts', 'utf8'));
  t.is(readGuideFiles().get('src/machines/counters/counters.ts'), source);
});

test("the guide's example state machine needs only three new files (under 300 lines in total) and three lines to register them", t => {
  t.deepEqual(project.added, [
    'src/machines/counters/counters.ts',
    'src/gateway/counters/routes.ts',
    'src/simulation/models/counters-model.ts',
  ]);
  t.is(project.lines.length, 3);
  const lines = project.added.reduce((sum, path) => sum + countLines(path), 0);
  t.true(lines < 300, `${lines} lines`);
});
const countLines = (path: string): number => readGuideFiles().get(path)?.split('\n').length ?? 0;

test("the guide's example state machine passes the linter, the import rule tests and the runtime property tests", t => {
  const written = project.added.map(path => `${project.folder}/${path}`);
  t.is(
    project.run('@biomejs/biome/bin/biome', 'check', '--error-on-warnings', ...written),
    undefined,
  );
  const tests = ['test/architecture/imports.test.ts', 'test/machines/runtime/*.property.test.ts'];
  t.is(project.run('ava/entrypoints/cli.mjs', ...tests), undefined);
});

/** Seeds whose servers reach the latest feature level and restart from snapshots. */
const seeds = [534, 555, 646];
const rules = 'src/machines/counters/counters.js';
const model = 'src/simulation/models/counters-model.js';
/** Shortens the counters' lifetime, so that some expire during a simulation run. */
const shortLived = [rules, model].map(path => [path, '60_000', '700'] as const);

/** Returns the number of counter queries, or the first violation. */
async function runSeeds(folder: string): Promise<number | string> {
  const { runSeed } = await project.load<typeof RunSeed>('src/simulation/run-seed.js', folder);
  let queryCount = 0;
  for (const seed of seeds) {
    const outcome = await runSeed(seed);
    if (outcome.type === 'failed') return outcome.violation;
    queryCount += outcome.report.coverage.count('query counters.get');
  }
  return queryCount;
}

test('the cluster simulator queries the example counters state machine and detects bugs injected into its expiry and snapshot code', async t => {
  const queryCount = await runSeeds(project.createVariant(shortLived));
  t.true(Number(queryCount) > 30, String(queryCount));
  const neverDue = [rules, 'endsAtMs > draft.at.nowMs', 'true'] as const;
  t.regex(String(await runSeeds(project.createVariant([...shortLived, neverDue]))), /counters/);
  const notCaptured = [rules, 'capture: (table) => table.capture()', 'capture: () => []'] as const;
  t.regex(String(await runSeeds(project.createVariant([...shortLived, notCaptured]))), /counters/);
});

type Log = InstanceType<typeof Harness.LogHarness>;
const openLog = async (): Promise<Log> => {
  const { LogHarness } = await project.load<typeof Harness>('test/machines/runtime/log-harness.js');
  const log = new LogHarness();
  log.open();
  log.run({ type: 'raiseLevel', level: log.state.limits.supportedLevel });
  return log;
};
/** Builds an operation whose type exists only in the project copy. */
const increment = (name: string, by: number) => ({ op: 'counters.add', name, by }) as never;

test('2,500 counters that expire at the same time are removed in order over several log entries, while writes still succeed', async t => {
  const log = await openLog();
  const due = 2500;
  const { duePerEntryMax } = log.state.limits;
  const name = (index: number): string => String(index).padStart(5, '0');
  for (let index = 0; index < due; index += 500) {
    log.do(...Array.from({ length: 500 }, (_, next) => increment(name(index + next), 1)));
  }
  const remainingNames = (): readonly string[] => {
    const { table } = log.state.states['counters'] as { table: { values(): Iterable<Named> } };
    return [...table.values()].map(counter => counter.name);
  };
  log.wallMs += 60_000;
  t.is(log.do(increment('new', 1)).length, 1);
  t.deepEqual(remainingNames(), [...namesFrom(duePerEntryMax), 'new']);
  log.restart();
  log.tick();
  t.deepEqual(remainingNames(), [...namesFrom(2 * duePerEntryMax), 'new']);
  // The remaining counters expire before this write, so the counter restarts from zero.
  t.like(log.do(increment(name(due - 1), 5)), [{ value: 5 }]);
  t.deepEqual(remainingNames(), ['new', name(due - 1)]);

  function namesFrom(first: number): readonly string[] {
    return Array.from({ length: due - first }, (_, index) => name(first + index));
  }
});
type Named = { readonly name: string };

test("in the guide's example, POST /v1/counters/:name increments a counter and GET returns its value", async t => {
  const log = await openLog();
  const { executeQuery } = await project.load<typeof Queries>('src/machines/runtime/query.js');
  const { createApp } = await project.load<typeof App>('src/gateway/app.js');
  const serverView = { server: 'n0', term: 1, appliedIndex: 1, consistency: 'lease' };
  const client = {
    transact: async (transaction: Transaction) => {
      const result = log.transact(transaction);
      return { result, leader: 'n0', term: 1, index: log.state.appliedIndex, isReplay: false };
    },
    query: async (name: never, query: never) => {
      const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };
      return { answer: executeQuery(log.state.states, name, query, view), view: serverView };
    },
  };
  const app = createApp({
    client,
    metrics: { begin: () => () => undefined },
    limiter: permissiveLimiter,
    bodyMaxBytes: 1024,
    allowedHosts: [],
    onError: (_: string, error: Error) => t.fail(error.stack),
  } as unknown as GatewayContext);
  const path = '/v1/counters/visits';
  const add = (by: unknown) => injectRequest(app, { method: 'POST', path, body: { by } });
  t.like(await add(3), { status: 200, body: { name: 'visits', value: 3, leader: 'n0' } });
  t.like(await add(-1), { status: 200, body: { value: 2 } });
  t.like(await add(-3), { status: 409, body: { code: 'aborted' } });
  t.like(await add('much'), { status: 422, body: { code: 'wrongShape' } });
  t.like(await injectRequest(app, { method: 'GET', path }), { status: 200, body: { value: 2 } });
  const other = await injectRequest(app, { method: 'GET', path: '/v1/counters/nobody' });
  t.like(other, { status: 200, body: { value: 0 } });
});
