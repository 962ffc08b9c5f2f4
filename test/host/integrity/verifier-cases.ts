import assert from 'node:assert/strict';
import { decodeHashReport } from '../../../src/host/integrity/hash-report.ts';
import type { Case } from '../../fixtures/cases.ts';
import { VerifierCluster } from './verifier-harness.ts';

/** Writes one value per server and waits for the check of the idle log. */
function compare(cluster: VerifierCluster, ...values: readonly string[]): string {
  cluster.write('account', ...values);
  cluster.run(3000);
  return cluster.verdicts;
}

const listConditions = (cluster: VerifierCluster, number: number): string[] =>
  cluster
    .get(number)
    .conditions.list()
    .map(({ code, cause }) => `${code}: ${cause}`);

/** Returns a cluster under load in which a hash takes about 80 ms. */
function createSlowCluster(): VerifierCluster {
  const cluster = new VerifierCluster(3);
  cluster.digestMs = 8;
  cluster.runLoad(20_000);
  return cluster;
}

export const verifierCases: readonly Case[] = [
  {
    title: 'only the server that differs from the majority reports it, with index and section',
    run() {
      const cluster = new VerifierCluster(3);
      assert.equal(compare(cluster, '900', '100', '100'), 'diverged agrees agrees');
      const verdict = { type: 'diverged', index: 2, agreeing: ['n1', 'n2'] };
      assert.deepEqual(cluster.get(0).verifier?.verdict, verdict);
      assert.deepEqual(listConditions(cluster, 0), [
        'stateDiverged: the state of n0 differs from that of n1, n2 at log index 2, in keys.keys',
      ]);
      assert.deepEqual(listConditions(cluster, 1), []);
    },
  },
  {
    title: 'no server is diverged if no hash has a majority of the voters',
    run() {
      const pair = new VerifierCluster(2);
      assert.equal(compare(pair, 'a', 'b'), 'noMajority noMajority');
      assert.match(listConditions(pair, 1).join(), /^stateDisputed: the state of n1 .* of n0 at/);
      assert.doesNotMatch(
        compare(new VerifierCluster(3), 'a', 'b', 'c'),
        /agrees|diverged|unknown/,
      );
      assert.doesNotMatch(compare(new VerifierCluster(4), 'a', 'a', 'b', 'b'), /agrees|diverged/);
    },
  },
  {
    title: 'non-voters are checked against the voters and cannot outvote them',
    run() {
      const cluster = new VerifierCluster(1, 2);
      assert.equal(compare(cluster, 'a', 'b', 'b'), 'agrees diverged diverged');
      assert.deepEqual(decodeHashReport(cluster.get(1).note)?.checkpoints, []);
    },
  },
  {
    title: 'two differing voters wait for a stopped third, report the dispute, and let it decide',
    run() {
      const cluster = new VerifierCluster(3);
      cluster.stop(cluster.get(2));
      assert.equal(compare(cluster, 'a', 'b', 'a'), 'unknown unknown down');
      cluster.runLoad(10_000);
      assert.equal(cluster.verdicts, 'noMajority noMajority down');
      cluster.start(cluster.get(2));
      cluster.runLoad(3000);
      assert.equal(cluster.verdicts, 'agrees diverged agrees');
    },
  },
  {
    title: 'a diverged server stays diverged when a voter of the majority stops',
    run() {
      const cluster = new VerifierCluster(3);
      compare(cluster, 'a', 'b', 'a');
      cluster.stop(cluster.get(2));
      cluster.runLoad(15_000);
      assert.equal(cluster.verdicts, 'noMajority diverged down');
    },
  },
  {
    title: 'a replaced state drops its verdict and hashes, and is compared again',
    run() {
      const cluster = new VerifierCluster(3);
      compare(cluster, 'a', 'b', 'a');
      const { log, verifier } = cluster.get(1);
      const seen: string[] = [];
      verifier?.onChange(({ type }) => seen.push(type));
      log.state = cluster.get(0).log.state;
      log.restart();
      verifier?.onStateReplaced();
      cluster.run(3000);
      assert.deepEqual(seen, ['unknown', 'agrees']);
      assert.deepEqual(listConditions(cluster, 1), []);
    },
  },
  {
    title: 'hashes of another scheme and malformed reports are not compared',
    run() {
      const cluster = new VerifierCluster(2);
      cluster.stop(cluster.get(0));
      compare(cluster, 'a', 'b');
      const other = cluster.get(1);
      cluster.stop(other);
      const note = other.note ?? '';
      cluster.start(cluster.get(0));
      for (const [text, verdict] of [
        [`\x7f${note.slice(1)}`, 'unknown'],
        [note.slice(0, -1), 'unknown'],
        [note, 'noMajority'],
      ] as const) {
        other.note = text;
        cluster.run(3000);
        assert.equal(cluster.verdicts, `${verdict} down`);
      }
    },
  },
  {
    title: 'damage to an idle state is found by hashing it again after a minute',
    run() {
      const cluster = new VerifierCluster(3);
      compare(cluster, 'a');
      const { digestCount } = cluster;
      cluster.get(2).log.state.token += 1;
      cluster.run(50_000);
      assert.equal(cluster.digestCount, digestCount);
      cluster.run(15_000);
      assert.equal(cluster.verdicts, 'agrees agrees diverged');
    },
  },
  {
    title: 'the period between checkpoints keeps hashing at or below 0.5% of the time',
    run() {
      const cluster = createSlowCluster();
      const { digestCount } = cluster;
      cluster.runLoad(200_000);
      const share = ((cluster.digestCount - digestCount) * cluster.digestMs) / 3 / 200_000;
      assert.ok(share > 0.001 && share <= 0.005, `the share is ${share}`);
    },
  },
  {
    title: 'the leader shortens the period until a restarted server has been compared',
    run() {
      const cluster = createSlowCluster();
      const { periodMs } = cluster;
      cluster.start(cluster.get(2));
      cluster.runLoad(600);
      assert.equal(cluster.periodMs, 1024);
      cluster.runLoad(3000);
      assert.equal(cluster.verdicts, 'agrees agrees agrees');
      assert.ok(cluster.periodMs === periodMs && (periodMs ?? 0) > 4000);
    },
  },
  {
    title: 'a server that stops before its first comparison does not keep the period short',
    run() {
      const cluster = createSlowCluster();
      const { periodMs } = cluster;
      cluster.start(cluster.get(2));
      cluster.run(300);
      cluster.stop(cluster.get(2));
      cluster.runLoad(10_000);
      assert.equal(cluster.periodMs, periodMs);
    },
  },
  {
    title: 'a server hashes nothing while it replays its log or is the only member',
    run() {
      const [pair, single] = [new VerifierCluster(2), new VerifierCluster(1)];
      for (const server of pair.servers) pair.start(server, 1000);
      for (const cluster of [pair, single]) {
        cluster.runLoad(5000);
        assert.equal(cluster.digestCount, 0);
      }
    },
  },
];
