import type { Entry } from '../../src/consensus/state/types.ts';
import type { States } from '../../src/machines/contract/draft.ts';
import { encodeCommand } from '../../src/machines/runtime/command.ts';
import { answerQuery } from '../../src/machines/runtime/query.ts';
import { applyEntry } from '../../src/machines/runtime/replicated-state.ts';
import type { Transaction } from '../../src/machines/runtime/transaction.ts';
import { canonical, withoutTimes } from '../../src/simulation/models/canonical.ts';
import type { Known, Question } from '../../src/simulation/models/model.ts';
import { itemsText, ModelLog } from '../../src/simulation/models/model-log.ts';
import { answerOf } from '../../src/simulation/models/model-transaction.ts';
import { LogOn } from './runtime/log-on.ts';
import { blindView } from './stage.ts';

/** Applies one log to both the real state machines and their reference models. */
export class LogBesideModel {
  readonly log = new LogOn();
  readonly model = new ModelLog();

  /** Applies the transactions to both sides. Returns a description of any mismatch. */
  run(transactions: readonly Transaction[], sequence: number): string | undefined {
    const items = transactions.map((transaction, place) => ({
      sequence: sequence + place,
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
    const told = itemsText(applyEntry(state, entry));
    const right = itemsText(this.model.apply(entry as unknown as Entry).applied);
    return told === right ? undefined : `${told}\nbut the model returned: ${right}`;
  }

  get known(): Pick<Known, 'draft'> {
    const draft = this.model.at();
    if (draft === undefined) throw new Error('the model has no state');
    return { draft };
  }

  get states(): States {
    return this.log.state.states;
  }
}

/** Runs a query on both sides. Returns a description of any mismatch. */
export function wrongAnswer(beside: LogBesideModel, { name, query }: Question): string | undefined {
  const told = answerQuery(beside.states, name as 'jobs.get', query as { id: string }, {
    ...blindView,
  });
  const right = answerOf(beside.known.draft, name, query);
  const [a, b] = [told, right].map(answer => canonical(withoutTimes(answer)));
  return a === b
    ? undefined
    : `${name} ${JSON.stringify(query)}: ${a}\nbut the model returned: ${b}`;
}
