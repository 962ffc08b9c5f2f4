import assert from 'node:assert/strict';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { Entry } from '../../../src/consensus/state/types.ts';
import type { BullmqState } from '../../../src/machines/bullmq/state.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import { type Command, encodeCommand } from '../../../src/machines/runtime/command.ts';
import { formatCommand } from '../../../src/machines/runtime/encoding/command-text.ts';
import { memoryMetrics } from '../../../src/machines/runtime/quota/memory-usage.ts';
import { decodeResult, encodeResult } from '../../../src/machines/runtime/result.ts';
import { operationCodec } from '../../../src/machines/runtime/transaction.ts';
import { findBullmqViolation } from '../../../src/simulation/checkers/bullmq-checker.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import {
  randomBullmqQuery,
  randomTimedQuery,
} from '../../../src/simulation/models/bullmq/generators.ts';
import { ModelLog } from '../../../src/simulation/models/model-log.ts';
import { transactCommand } from '../../fixtures/commands.ts';
import { distortWithin, roundTrip } from '../distort.ts';
import { randomMixedOperation } from './bullmq-check.ts';
import { BullmqLog } from './bullmq-log.ts';

/**
 * Applies operations on existing jobs, with boundary values in their fields. Throws if apply throws,
 * an invariant breaks, or a result or the state cannot be encoded.
 */
export function fuzzBullmq(seed: number): void {
  const random = new Random(seed);
  const log = new BullmqLog();
  // The model only tells the generators which jobs exist.
  const model = new ModelLog();
  const follow = (command: Command, index = log.state.appliedIndex): void => {
    const { term, wallMs } = log;
    model.apply({
      index,
      term,
      wallMs,
      kind: 'command',
      payload: encodeCommand(command),
    } as unknown as Entry);
  };
  follow({ type: 'openSession', nonce: '' }, 1);
  follow({ type: 'raiseLevel', level: supportedFeatureLevel });
  for (let sequence = 1; sequence <= 100; sequence += 1) {
    log.wallMs += random.pick([0, 1, 100, 1000]);
    const context = {
      draft: model.at() ?? assert.fail('no state'),
      holder: 'me',
      value: `${sequence}`,
      ttlMs: 1000,
    };
    const success = Array.from({ length: 1 + random.below(3) }, () =>
      distortWithin(operationCodec, randomMixedOperation(random, context, 0.25), random),
    ).flatMap(operation => roundTrip(operationCodec, operation) ?? []);
    const command = transactCommand(
      { session: 1, sequence },
      { compare: [], success, failure: [] },
    );
    formatCommand(command);
    for (const { result } of log.run(command)) decodeResult(encodeResult(result));
    follow(command);
    const { bullmq, jobs } = log.state.states;
    assert.equal(findBullmqViolation(bullmq as BullmqState, jobs as JobsState), undefined);
    for (const { name, query } of [randomBullmqQuery(random, context), randomTimedQuery(random)])
      log.query(name as 'bullmq.job', query as never);
    if (sequence % 10 > 0) continue;
    const memory = memoryMetrics(log.state);
    log.restart();
    assert.deepEqual(memoryMetrics(log.state), memory);
  }
}
