import type { LogIndex } from '../../common/types.ts';
import type { View } from '../../consensus/index.ts';
import { quotaLevel } from '../../machines/contract/memory-estimate.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { HostContext } from './host-context.ts';

/**
 * How often the leader checks the members' memory budgets. It must poll, because they arrive by
 * gossip and not through the log.
 */
const pollIntervalMs = 1000;

/** On the leader, keeps the replicated memory quota equal to the smallest member's budget. */
export class QuotaManager {
  readonly #context: HostContext;
  #isProposalInFlight = false;
  #cancelTimer: (() => void) | undefined;
  #unsubscribe = (): void => undefined;

  constructor(context: HostContext) {
    this.#context = context;
  }

  start(): void {
    if (this.#context.host.view().identity.memoryBudgetBytes === undefined) return;
    this.#unsubscribe = this.#context.requests.onAdvance(() => {
      if (this.#cancelTimer === undefined) this.#poll();
    });
  }

  stop(): void {
    this.#unsubscribe();
    this.#cancelTimer?.();
  }

  #poll(): void {
    const { host, applyLoop, timers } = this.#context;
    const { state } = applyLoop;
    const view = host.view();
    this.#cancelTimer = undefined;
    // Wait until the cluster's feature level supports quotas, because an older member would halt on
    // a `setQuota` entry.
    if (view.role !== 'leader' || state.level < quotaLevel) return;
    this.#cancelTimer = timers.after(pollIntervalMs, () => this.#poll());
    // Until an entry of this term is applied, the log may hold a newer quota than the state.
    if (this.#isProposalInFlight || !hasAppliedOwnTerm(view, state.appliedIndex)) return;
    const quotaBytes = chooseQuota(view, state.quotaBytes);
    if (quotaBytes !== state.quotaBytes) this.#propose(quotaBytes);
  }

  #propose(quotaBytes: number): void {
    const { requests } = this.#context;
    const clearInFlight = (): void => {
      this.#isProposalInFlight = false;
    };
    this.#isProposalInFlight = true;
    requests.propose([encodeCommand({ type: 'setQuota', quotaBytes })], result => {
      if (result.type === 'appended') requests.appliedAt(result.position, clearInFlight);
      else clearInFlight();
    });
  }
}

const hasAppliedOwnTerm = (view: View, appliedIndex: number): boolean =>
  view.positionAt(appliedIndex as LogIndex).term === view.term;

/**
 * Returns the smallest memory budget among the members. While a member's budget is unknown, the
 * quota is not raised, because that budget may be the smallest.
 */
function chooseQuota(view: View, currentBytes = Number.POSITIVE_INFINITY): number {
  const { identity, config } = view;
  const budgetsByServer = new Map(
    view.memberFacts().map(fact => [fact.owner, fact.memoryBudgetBytes]),
  );
  const peers = (config?.members ?? []).filter(
    ({ id, directoryId }) => id !== identity.id && directoryId !== undefined,
  );
  const peerBudgets = peers.map(({ id }) => budgetsByServer.get(id) || currentBytes);
  return Math.min(identity.memoryBudgetBytes ?? currentBytes, ...peerBudgets);
}
