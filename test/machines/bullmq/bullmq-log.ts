import assert from 'node:assert/strict';
import { supportedFeatureLevel } from '../../../src/common/feature-levels.ts';
import type { BullState } from '../../../src/machines/bullmq/job-view.ts';
import type { JobsState } from '../../../src/machines/jobs/state.ts';
import {
  decodeQueryResult,
  encodeQueryResult,
  executeQuery,
} from '../../../src/machines/runtime/query.ts';
import type {
  Operation,
  OperationResult,
  QueryFields,
  QueryName,
} from '../../../src/machines/runtime/registry.ts';
import { decodeResult, encodeResult } from '../../../src/machines/runtime/result.ts';
import { fetchBullJob } from '../../fixtures/bullmq-operations.ts';
import { followerContext } from '../machine-harness.ts';
import { LogHarness } from '../runtime/log-harness.ts';

/** A log at the newest feature level. Results pass through their codecs, as they do on a server. */
export class BullmqLog extends LogHarness {
  constructor(level: number = supportedFeatureLevel) {
    super();
    this.open();
    this.run({ type: 'raiseLevel', level });
  }

  get table(): JobsState['table'] {
    return (this.state.states['jobs'] as JobsState).table;
  }

  answer(operation: Operation): OperationResult {
    const result = decodeResult(encodeResult(this.transact({ success: [operation] })));
    return (result.type === 'done' && result.answers[0]) || assert.fail(JSON.stringify(result));
  }

  /** Applies an operation and returns BullMQ's code. */
  code(operation: Operation): number {
    const answer = this.answer(operation);
    return 'code' in answer ? answer.code : assert.fail('the result has no code');
  }

  /** Returns the ID of the job that a worker gets, if any. */
  fetch(...options: Parameters<typeof fetchBullJob>): string | undefined {
    const answer = this.answer(fetchBullJob(...options));
    return answer.op === 'bullmq.fetch' ? answer.fetched.id : undefined;
  }

  query<Name extends QueryName>(name: Name, input: QueryFields<Name>) {
    const result = executeQuery(this.state.states, name, input, {
      ...followerContext,
      ...this.state.clock,
    });
    return decodeQueryResult(name, encodeQueryResult(name, result));
  }

  list(state: BullState): readonly string[] {
    return this.query('bullmq.range', {
      queue: 'q',
      state,
      isAscending: true,
      skip: 0,
      limit: 1000,
    }).items;
  }
}
