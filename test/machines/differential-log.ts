import type { Entry } from '../../src/consensus/state/types.ts';
import type { States } from '../../src/machines/contract/draft.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import { executeQuery } from '../../src/machines/runtime/query.ts';
import { applyEntry } from '../../src/machines/runtime/replicated-state.ts';
import type { Transaction } from '../../src/machines/runtime/transaction.ts';
import { omitClockFields, toCanonicalJson } from '../../src/simulation/models/canonical.ts';
import type { GeneratorContext, NamedQuery } from '../../src/simulation/models/model.ts';
import { ModelLog, serializeResults } from '../../src/simulation/models/model-log.ts';
import { runModelQuery } from '../../src/simulation/models/model-transaction.ts';
import { followerContext } from './machine-harness.ts';
import { LogHarness } from './runtime/log-harness.ts';

/** Applies one log to both the real state machines and their reference models. */
export class DifferentialLog {
  readonly log = new LogHarness();
  readonly model = new ModelLog();

  /**
   * Applies the transactions to the real state machines and to the models, and describes any
   * mismatch.
   */
  run(transactions: readonly Transaction[], sequence: number): string | undefined {
    const items = transactions.map((transaction, index) => ({
      sequence: sequence + index,
      idempotency: undefined,
      transaction,
    }));
    return this.apply(encodeCommand({ type: 'transact', session: 1, ackedBelow: sequence, items }));
  }

  apply(payload: Uint8Array): string | undefined {
    const { state, term, wallMs } = this.log;
    const entry = {
      index: state.appliedIndex + 1,
      term,
      wallMs,
      kind: 'command',
      payload,
    } as const;
    const actual = serializeResults(applyEntry(state, entry));
    const expected = serializeResults(this.model.apply(entry as unknown as Entry).applied);
    return actual === expected ? undefined : `${actual}\nbut the model returned: ${expected}`;
  }

  get known(): Pick<GeneratorContext, 'draft'> {
    const draft = this.model.at();
    if (draft === undefined) throw new Error('the model has no state');
    return { draft };
  }

  get states(): States {
    return this.log.state.states;
  }
}

/** Runs a query on the real state machines and on the models, and describes any mismatch. */
export function findQueryMismatch(
  differential: DifferentialLog,
  { name, query }: NamedQuery,
): string | undefined {
  const actual = executeQuery(differential.states, name as 'jobs.get', query as { id: string }, {
    ...followerContext,
  });
  const expected = runModelQuery(differential.known.draft, name, query);
  const [a, b] = [actual, expected].map(answer => toCanonicalJson(omitClockFields(answer)));
  return a === b
    ? undefined
    : `${name} ${JSON.stringify(query)}: ${a}\nbut the model returned: ${b}`;
}
