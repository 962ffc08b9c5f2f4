import test from 'ava';
import { featureLevels } from '../../src/common/feature-levels.ts';
import { restoreBaseIndex } from '../../src/machines/runtime/restored-state.ts';
import type { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { findMismatches } from './patterns.ts';
import { listRecordedReleases, type ReleaseFiles } from './release-files.ts';
import { previousRelease } from './release-table.ts';
import { type Exchange, listMetrics } from './scenario.ts';
import { undoSkip } from './skipped-numbers.ts';
import {
  createCluster,
  probeRelease,
  readDatabase,
  type Source,
  startFrom,
} from './stored-data.ts';

/** The recorded results that were wrong, by release. Exactly these must differ, in this way. */
const corrections: Readonly<Record<string, readonly string[]>> = {
  // 0.5.0 shows every BullMQ priority as 500.
  '0.5.0': [
    'GET /v1/jobs .body.jobs.23.priority: expected 500, got 9',
    'GET /v1/jobs .body.jobs.24.priority: expected 500, got 2',
    'GET /v1/jobs .body.jobs.55.priority: expected 500, got 9',
    'GET /v1/jobs .body.jobs.56.priority: expected 500, got 2',
  ],
  // 0.7.0 counts the entries of other streams as lag.
  '0.7.0': [
    'GET /v1/consumers .body.consumers.0.lag: expected 19, got 4',
    'GET /v1/consumers .body.consumers.1.lag: expected 8, got 4',
  ],
};

/** From level 15 on, the end of a step takes a token too, so newly issued ones are higher. */
const laterTokens: typeof corrections = {
  '0.6.0': [
    'POST /v1/jobs/claim .body.jobs.0.token: expected 474, got 475',
    'POST /v1/jobs/claim .body.jobs.1.token: expected 475, got 476',
    'POST /v1/steps .body.steps.2.order: expected 476, got 477',
    'POST /v1/jobs/claim .body.jobs.0.token: expected 480, got 482',
    'POST /v1/jobs/claim .body.jobs.1.token: expected 481, got 483',
    'POST /v1/steps .body.steps.2.order: expected 482, got 484',
    'POST /v1/jobs/claim .body.jobs.0.token: expected 490, got 492',
    'POST /v1/jobs/claim .body.jobs.1.token: expected 491, got 493',
    'POST /v1/jobs/claim .body.jobs.2.token: expected 492, got 494',
    'POST /v1/steps .body.steps.1.order: expected 494, got 501',
    'POST /v1/steps .body.steps.3.order: expected 496, got 502',
  ],
};

/** A restore now also raises the base of generated etcd lease IDs. */
const restoreCorrections: typeof corrections = {
  '0.5.0': [
    'POST /v3/kv/range .body.kvs.0.lease: expected "4506479397978924", got "4506699138998316"',
  ],
  '0.6.0': [
    'POST /v3/kv/range .body.kvs.0.lease: expected "4506158216915244", got "4506699138998316"',
    // These have the same cause as `laterTokens`.
    'POST /v1/jobs/claim .body.jobs.0.token: expected 2000000000130, got 2000000000131',
    'POST /v1/jobs/claim .body.jobs.1.token: expected 2000000000131, got 2000000000132',
    'POST /v1/steps .body.steps.2.order: expected 2000000000132, got 2000000000133',
    'POST /v1/jobs/claim .body.jobs.0.token: expected 2000000000136, got 2000000000138',
    'POST /v1/jobs/claim .body.jobs.1.token: expected 2000000000137, got 2000000000139',
    'POST /v1/steps .body.steps.2.order: expected 2000000000138, got 2000000000140',
    'POST /v1/jobs/claim .body.jobs.0.token: expected 2000000000146, got 2000000000148',
    'POST /v1/jobs/claim .body.jobs.1.token: expected 2000000000147, got 2000000000149',
    'POST /v1/jobs/claim .body.jobs.2.token: expected 2000000000148, got 2000000000150',
    'POST /v1/steps .body.steps.1.order: expected 2000000000150, got 2000000000157',
    'POST /v1/steps .body.steps.3.order: expected 2000000000152, got 2000000000158',
  ],
};

/**
 * Up to 0.6.0, restored counters continued from the base index. They now continue from a timestamp
 * in microseconds, so move the numbers after that timestamp back to the base index.
 */
function undoRestoreJump(exchanges: Exchange[]): Exchange[] {
  const json = JSON.stringify(exchanges);
  const jumped = /(?<![\d.])[1-35-8]\d{15}(?![\d-])/g;
  const [, revision] = /"revision":(\d{16})/.exec(json) ?? [];
  const floor = 1000 * Math.floor(Number(revision) / 1000);
  const undo = (text: string): string => String(Number(text) - floor + restoreBaseIndex(1));
  return JSON.parse(json.replace(jumped, undo)) as Exchange[];
}

/** A new instance's name is derived from a counter, so after the jump it depends on the time. */
const renamedInstance =
  /^POST \/v1\/deployments\S* \.body\.instances\.0\.instance: .* got "\w+-\w+-\d"$/;

/** The counts that a queue did not set had defaults, and now have no limit. */
const liftedDefault =
  /\.keep\.(dead: expected 10000|(cancelled|expired): expected 1000), got null$/;

/** A loss can no longer be accepted by a request, so that consumer stays overtaken. */
const unacceptedLoss =
  /^DELETE \/v1\/consumers\/missed\?|^GET \S+=new-excused \S+overtaken: expected false, got true$/;

/** A consumer with `missed` entries is now overtaken. */
function joinLossStates(exchanges: readonly Exchange[]): Exchange[] {
  const join = (_: string, value: unknown): unknown => {
    const { missed, ...rest } = Object(value);
    return 'overtaken' in rest && missed !== undefined ? { ...rest, overtaken: true } : value;
  };
  return JSON.parse(JSON.stringify(exchanges), join) as Exchange[];
}

async function compareResponses(cluster: TestCluster, release: ReleaseFiles, source: Source) {
  const output = await startFrom(cluster, release, source);
  const [, lastKept] = /last journal number is (\d+)/.exec(output) ?? [];
  const probed = await probeRelease(cluster, release);
  const exchanges = source === 'backup' ? undoSkip(probed, Number(lastKept)) : probed;
  const isMoved = source === 'backup' && release.featureLevel < featureLevels.restoreJump;
  const actual = isMoved ? undoRestoreJump(exchanges) : exchanges;
  const patterns = joinLossStates(release.readJsonLines<Exchange>(`${source}-responses.jsonl`));
  const mismatches = patterns.flatMap((pattern, index) =>
    findMismatches(pattern, actual[index], `${pattern.request} `),
  );
  return mismatches.filter(
    text =>
      !liftedDefault.test(text) &&
      !unacceptedLoss.test(text) &&
      !(isMoved && renamedInstance.test(text)),
  );
}

for (const release of listRecordedReleases()) {
  test.serial(
    `a server started on data from release ${release.version} gives the same HTTP responses and SQLite rows as that release`,
    async t => {
      const cluster = await createCluster(t, release);
      t.deepEqual(
        await compareResponses(cluster, release, 'data-directory'),
        [corrections, laterTokens].flatMap(table => table[release.version] ?? []),
      );

      if (release.version === previousRelease) {
        const metrics = new Set(await listMetrics(cluster));
        const missingMetrics = release
          .readLines('metrics.txt')
          // A series may gain the label `server`, and no counter may sum the counts of several servers.
          .filter(line => !metrics.has(line) && !metrics.has(`${line} server`))
          .filter(line => !line.startsWith('gossip_raft_troubled_messages_total'))
          // The condition `consumerOvertaken` now covers this one.
          .filter(line => !line.includes('code="consumerMissedEntries"'));
        t.deepEqual(missingMetrics, []);
      }

      // The scenario's new jobs avoid the IDs that BullMQ now reserves.
      const [recorded = ''] = release.readLines('database.jsonl');
      const expected: unknown = JSON.parse(
        recorded.replaceAll(/"(new-bull:(?:active|delayed))"/g, '"$1-job"'),
      );
      const compare = async () => findMismatches(expected, await readDatabase(cluster));
      await until('raft.db catches up', async () => (await compare()).length === 0).catch(t.log);
      t.deepEqual(await compare(), []);
    },
  );

  test.serial(
    `a cluster restored from a backup of release ${release.version} gives the same responses as that release`,
    async t => {
      const cluster = await createCluster(t, release);
      t.deepEqual(
        await compareResponses(cluster, release, 'backup'),
        [corrections, restoreCorrections].flatMap(table => table[release.version] ?? []),
      );
    },
  );
}

test('findMismatches accepts a response with added fields, but reports changed values, missing fields and extra array items', t => {
  const pattern = { id: 1, at: '<number>', items: ['a'] };
  t.deepEqual(findMismatches(pattern, { id: 1, at: 5, items: ['a'], extra: true }), []);
  t.is(findMismatches(pattern, { id: 2, items: ['a', 'b'] }).length, 3);
});
