import type { MemberChange, NodeId } from '../../common/types.ts';
import type { Config } from '../../consensus/state/types.ts';
import type { HostContext } from '../../host/core/host-context.ts';
import { waitAtMost } from '../../host/core/wait-at-most.ts';
import type { Removal } from '../../host/journal/last-copies.ts';

/** A client repeats its request after a second without a response. */
const verdictWaitMs = 500;
/** A finished check is discarded when no request has asked for it for this long. */
const checkIdleMaxMs = 10_000;
const checksMax = 16;

/** Why a removal cannot be proposed. The caller repeats its request while the check `isPending`. */
export type Objection = { readonly isPending: boolean; readonly problem: string };

type Check = {
  readonly configId: string;
  readonly leaving: readonly NodeId[];
  readonly verdict: Promise<{ readonly problem: string | undefined }>;
  isDone: boolean;
  usedAtMs: number;
};

/** The signal cancels the search when the server stops. */
type FindProblem = (removal: Removal, signal: AbortSignal) => Promise<string | undefined>;
type Context = Pick<HostContext, 'host' | 'timers'>;

/**
 * On the leader, holds a removal until the members that stay are known to have the journal. A check
 * can read whole archives, so it outlasts a request, and the repetitions of that request share it.
 */
export class RemovalGuard {
  readonly #context: Context;
  readonly #findProblem: FindProblem;
  readonly #stopController = new AbortController();
  readonly #checks = new Map<string, Check>();

  constructor(context: Context, findProblem: FindProblem) {
    this.#context = context;
    this.#findProblem = findProblem;
  }

  close(): void {
    this.#stopController.abort();
  }

  async check(changes: readonly MemberChange[]): Promise<Objection | undefined> {
    const { host, timers } = this.#context;
    const { config } = host.view();
    const isChecked = (change: MemberChange): boolean =>
      change.type === 'remove' && !change.isForced && listHolders(config).includes(change.id);
    const leaving = changes.filter(isChecked).map(({ id }) => id);
    if (config === undefined || leaving.length === 0) return undefined;
    const key = JSON.stringify([config.id, changes]);
    this.#forgetIdle();
    const check = this.#checks.get(key) ?? this.#start(key, config, changes, leaving);
    const verdict = check && (await waitAtMost(timers, verdictWaitMs, check.verdict));
    if (check !== undefined) check.usedAtMs = host.now();
    // A verdict holds only for the members that it has counted on.
    if (verdict === undefined || check?.configId !== formatId(host.view().config)) {
      const problem = `the members that stay are verifying their journal archives before ${leaving.join(', ')} can leave`;
      return { isPending: true, problem };
    }
    if (verdict.problem === undefined) return undefined;
    this.#checks.delete(key);
    return { isPending: false, problem: verdict.problem };
  }

  #forgetIdle(): void {
    const nowMs = this.#context.host.now();
    for (const [key, { isDone, usedAtMs }] of this.#checks)
      if (isDone && nowMs - usedAtMs > checkIdleMaxMs) this.#checks.delete(key);
  }

  #start(
    key: string,
    config: Config,
    changes: readonly MemberChange[],
    leaving: readonly NodeId[],
  ): Check | undefined {
    const configId = formatId(config);
    const rivals = [...this.#checks.values()].filter(other => other.configId === configId);
    if (rivals.length >= checksMax) return undefined;
    const removed = changes.filter(({ type }) => type === 'remove').map(({ id }) => id);
    // Otherwise two concurrent removals would each count on the other's member.
    const gone = [...removed, ...rivals.flatMap(rival => rival.leaving)];
    const staying = listHolders(config).filter(id => !gone.includes(id));
    const isReplacement = changes.some(
      ({ type, id }) => type === 'put' && !listHolders(config).includes(id),
    );
    const replacesAll = listHolders(config).every(id => leaving.includes(id));
    const { host } = this.#context;
    const verdict = this.#findProblem(
      { leaving, staying, isReplacement, replacesAll },
      this.#stopController.signal,
    )
      .then(problem => ({ problem }))
      .finally(() => Object.assign(check, { isDone: true, usedAtMs: host.now() }));
    const check: Check = { configId, leaving, verdict, isDone: false, usedAtMs: host.now() };
    this.#checks.set(key, check);
    return check;
  }
}

const formatId = (config: Config | undefined): string => JSON.stringify(config?.id);

/** Lists the members that have joined and are not leaving. */
const listHolders = (config: Config | undefined): NodeId[] =>
  (config?.members ?? [])
    .filter(({ directoryId, isLeaving }) => directoryId !== undefined && !isLeaving)
    .map(({ id }) => id);
