import assert from 'node:assert/strict';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import { hashState, type OwnCheckpoint } from '../../../src/host/integrity/hash-state.ts';
import { customState, withRecord } from '../../../src/machines/custom/state.ts';
import { defaultRetryRules } from '../../../src/machines/jobs/job.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { captureSections } from '../../../src/machines/runtime/encoding/snapshot-records.ts';
import {
  createReplicatedState,
  type ReplicatedState,
} from '../../../src/machines/runtime/replicated-state.ts';
import { cacheResult } from '../../../src/machines/runtime/retries/sessions.ts';
import type { Case } from '../../fixtures/cases.ts';
import { addJobOperation, putKey } from '../../fixtures/commands.ts';
import { append, type LogHarness } from '../../machines/runtime/log-harness.ts';
import { createLog } from '../../machines/runtime/state-fixtures.ts';
import { plantDifference, toSectionName } from './plant-difference.ts';
import { createSha256 } from './verifier-harness.ts';

function finish(steps: Generator<void, OwnCheckpoint>): { hash: string; stepCount: number } {
  for (let stepCount = 1; ; stepCount += 1) {
    const step = steps.next();
    if (step.done)
      return { hash: Buffer.from(step.value.hash, 'latin1').toString('hex'), stepCount };
  }
}

export const computeHash = (state: ReplicatedState): string =>
  finish(hashState(state, createSha256)).hash;

const createCurrentLog = (): LogHarness =>
  createLog({ ...createReplicatedState(), level: supportedFeatureLevel });

export const hashCases: readonly Case[] = [
  {
    title: 'the state hash covers every persisted section except the positions of journal entries',
    run() {
      const { state } = createCurrentLog();
      const uncovered = captureSections(state)
        .map(toSectionName)
        .filter(name => computeHash(plantDifference(state, name)) === computeHash(state));
      assert.deepEqual(uncovered, ['journal.places']);
    },
  },
  {
    title: 'the state hash covers the contents of journal entries from feature level 9 on',
    run() {
      const hashAfter = (level: number, json: string): string => {
        const log = createLog({ ...createReplicatedState(), level });
        log.do({ op: 'journal.append', batchId: 'a', count: 1, data: Buffer.from(json) });
        log.do(append('b'));
        return computeHash(log.state);
      };
      assert.notEqual(hashAfter(9, '[{"n":1}]'), hashAfter(9, '[{"n":2}]'));
      assert.equal(hashAfter(8, '[{"n":1}]'), hashAfter(8, '[{"n":2}]'));
    },
  },
  {
    title: 'the state hash is the same after journal entries are archived',
    run() {
      const log = createCurrentLog();
      log.do(append('a'));
      const hash = computeHash(log.state);
      log.journal.places.dropThrough(log.state.appliedIndex);
      assert.equal(computeHash(log.state), hash);
    },
  },
  {
    title: 'the state hash does not depend on whether jobs share their retry policy object',
    run() {
      const log = createCurrentLog();
      log.do(addJobOperation('1'), addJobOperation('2'));
      const hash = computeHash(log.state);
      const { table } = log.state.states['jobs'] as JobsState;
      const [[, job] = assert.fail('no job was added')] = table.entries(0);
      table.replace(job, { ...job, rules: { ...defaultRetryRules } });
      assert.equal(computeHash(log.state), hash);
      log.restart();
      assert.equal(computeHash(log.state), hash);
    },
  },
  {
    title: 'the state hash ignores the text of a cached abort, which varies with Node.js',
    run() {
      const [first, second] = ['x is undefined', 'x is not defined'].map(reason => {
        const { state } = createCurrentLog();
        const result = { type: 'aborted', place: undefined, reason } as const;
        cacheResult(state.sessions, state.sessions.newest, 1, { result, valueBytes: 0 });
        return computeHash(state);
      });
      assert.equal(first, second);
      assert.notEqual(first, computeHash(createCurrentLog().state));
    },
  },
  {
    title: 'the state hash ignores what a removed custom machine computed before its removal',
    run() {
      const hashWith = (hash: number): string => {
        const { state } = createCurrentLog();
        const checkpoint = { index: 1, revision: hash, hash };
        const record = { name: 'dice', version: 1, revision: hash, state: undefined, checkpoint };
        const custom = withRecord(customState(state.states), { ...record, stamp: 0 });
        return computeHash({ ...state, states: { ...state.states, custom } });
      };
      assert.equal(hashWith(1), hashWith(2));
    },
  },
  {
    title: 'a large state is hashed in many steps, and later writes do not affect the result',
    run() {
      const log = createCurrentLog();
      for (let batch = 0; batch < 10; batch += 1)
        log.do(...Array.from({ length: 500 }, (_, n) => putKey(`${batch}/${n}`, 'x')));
      const [expected, steps] = [computeHash(log.state), hashState(log.state, createSha256)];
      log.do(putKey('9/499', 'y'), append('a'), addJobOperation('1'));
      const { hash, stepCount } = finish(steps);
      assert.equal(hash, expected);
      assert.notEqual(computeHash(log.state), expected);
      assert.ok(stepCount >= 20);
    },
  },
  {
    title: 'a row that cannot be encoded changes the state hash and does not throw',
    run() {
      const { state } = createCurrentLog();
      assert.notEqual(computeHash({ ...state, token: -1 }), computeHash(state));
    },
  },
];
