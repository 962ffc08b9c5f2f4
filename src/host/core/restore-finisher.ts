import type { LogIndex } from '../../common/types.ts';
import { isJustRestored } from '../../machines/runtime/apply/restore-jump.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import { findCommonLevel } from './feature-level.ts';
import type { HostContext } from './host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop' | 'requests'>;

/**
 * On the leader of a restored cluster, proposes the first command, at which the counters jump. It is
 * `raiseLevel`, because the backup may be from below the feature level that has the jump.
 */
export class RestoreFinisher {
  readonly #context: Context;
  #proposedTerm: number | undefined;
  #subscriptions: readonly (() => void)[] = [];

  constructor(context: Context) {
    this.#context = context;
  }

  start(): void {
    const { requests } = this.#context;
    const propose = (): void => this.#propose();
    this.#subscriptions = [requests.onProposing(propose), requests.onAdvance(propose)];
  }

  stop(): void {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
  }

  #propose(): void {
    const { host, applyLoop, requests } = this.#context;
    if (!isJustRestored(applyLoop.state)) return;
    const { role, term } = host.view();
    if (role !== 'leader' || term === this.#proposedTerm || this.#hasUnappliedCommand()) return;
    this.#proposedTerm = term;
    const level = findCommonLevel(this.#context, { isBeginning: true });
    requests.propose(
      [encodeCommand({ type: 'raiseLevel', level })],
      ({ type }) => {
        if (type !== 'appended') this.#proposedTerm = undefined;
      },
      { isUpgrade: true, isFirst: true },
    );
  }

  /** True while a restarted server replays its log. Only the first entry of a term is no command. */
  #hasUnappliedCommand(): boolean {
    const { host, applyLoop } = this.#context;
    const view = host.view();
    const getTerm = (index: number): number => view.positionAt(index as LogIndex).term;
    for (let index = applyLoop.state.appliedIndex; index < view.lastIndex; index += 1) {
      if (getTerm(index) === getTerm(index + 1)) return true;
    }
    return false;
  }
}

/** Calls `run` once the counters of a restored state have jumped, or with false after a timeout. */
export function whenRestoreFinished(context: Context, run: (isFinished: boolean) => void): void {
  const { state } = context.applyLoop;
  if (!isJustRestored(state)) {
    run(true);
    return;
  }
  context.requests.whenApplied(state.appliedIndex + 1, state.appliedIndex, isApplied =>
    isApplied ? whenRestoreFinished(context, run) : run(false),
  );
}
