import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ClusterClient } from '../../../src/client/cluster-client.ts';
import type { WorkListener, WorkMessage } from '../../../src/client/connection/work-stream.ts';
import { JobClaims } from '../../../src/client/jobs/claims.ts';
import { decode } from '../../../src/common/codec/codec.ts';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { claimRequestCodec } from '../../../src/machines/jobs/operations/worker-operations.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { encodeQueryResult, executeQuery } from '../../../src/machines/runtime/query.ts';
import type { Transaction } from '../../../src/machines/runtime/transaction.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJobOperation } from '../../fixtures/commands.ts';
import { LogHarness } from '../../machines/runtime/log-harness.ts';

const claimOptions = { worker: 'w', queues: ['q'], max: 1, leaseMs: 30_000 };
const longWait = { waitMs: 60_000, signal: new AbortController().signal };

/** The leader has handed a job to a waiting worker; its reply has not arrived yet. */
function setUpJobInFlight(refusals: ClusterError[] = []) {
  const log = new LogHarness();
  log.open();
  const sent: WorkMessage[] = [];
  let listener: WorkListener | undefined;
  const claims = new JobClaims({
    openWork: (opened: WorkListener) => {
      listener = opened;
      const close = (): void => {
        listener = undefined;
      };
      return { send: (message: WorkMessage) => sent.push(message), close };
    },
    transact: async (transaction: Transaction) => {
      await nextTurn();
      if (refusals.length > 0) throw refusals.shift();
      return { result: log.transact(transaction) };
    },
  } as unknown as ClusterClient);
  const claimed = claims.claim(claimOptions, longWait);
  listener?.opened();
  const request = decode(claimRequestCodec, sent[0]?.want as Uint8Array);
  log.tick([addJobOperation('1'), { op: 'jobs.claim', takers: [request] }]);
  const view = { nowMs: 0, wallMs: 0, leaseRemainingMs: () => undefined };
  const answer = executeQuery(log.state.states, 'jobs.claimed', { claim: request.id }, view);
  return {
    ...{ log, claims, claimed },
    job: () => (log.state.states['jobs'] as JobsState).table.get(answer.jobs[0]?.number ?? 0),
    reconnect: () => listener?.opened(),
    arrive: () => listener?.replied(request.id, encodeQueryResult('jobs.claimed', answer)),
    passSeconds(seconds: number): void {
      for (let second = 0; second < seconds; second += 1) {
        log.wallMs += 1000;
        log.tick();
      }
    },
  };
}

export const jobClaimsCases: readonly Case[] = [
  {
    title:
      'a claimed job that is delivered without a reconnect needs no log entry to renew its lease',
    run: async () => {
      const { log, claimed, arrive } = setUpJobInFlight();
      const { appliedIndex } = log.state;
      arrive();
      assert.equal((await claimed).length, 1);
      assert.equal(log.state.appliedIndex, appliedIndex);
    },
  },
  {
    title: 'a job delivered after a partition has its lease renewed',
    run: async () => {
      const { claimed, job, reconnect, arrive, passSeconds } = setUpJobInFlight();
      passSeconds(25);
      reconnect();
      arrive();
      assert.equal((await claimed).length, 1);
      passSeconds(29);
      assert.notEqual(job()?.run.claim, undefined);
    },
  },
  {
    title: 'a job whose lease ends before it is renewed does not reach the worker',
    run: async () => {
      const { claimed, reconnect, arrive, passSeconds } = setUpJobInFlight();
      reconnect();
      arrive();
      passSeconds(31);
      assert.deepEqual(await claimed, []);
    },
  },
  {
    title:
      'draining JobClaims releases jobs that are still being delivered and rejects new claim requests',
    run: async () => {
      const { claims, claimed, job, arrive } = setUpJobInFlight();
      const drained = claims.drain(60_000);
      await assert.rejects(claimed);
      await assert.rejects(claims.claim(claimOptions, longWait));
      arrive();
      await drained;
      assert.deepEqual([job()?.state, job()?.run.attempt], ['ready', 0]);
    },
  },
  {
    title: 'draining JobClaims releases jobs whose leases are being renewed',
    run: async () => {
      const { claims, claimed, job, reconnect, arrive } = setUpJobInFlight();
      reconnect();
      arrive();
      await Promise.all([claims.drain(60_000), assert.rejects(claimed)]);
      assert.equal(job()?.state, 'ready');
    },
  },
  {
    title: 'a lease renewal is retried when the client is overloaded',
    run: async () => {
      const { claimed, reconnect, arrive } = setUpJobInFlight([
        new ClusterError('overloaded', 'full'),
      ]);
      reconnect();
      arrive();
      assert.equal((await claimed).length, 1);
    },
  },
];
