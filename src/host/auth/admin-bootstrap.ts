import { authLevel, authState } from '../../machines/auth/state.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { HostContext } from '../core/host-context.ts';

type Context = Pick<HostContext, 'host' | 'applyLoop' | 'requests'>;
type Digest = { readonly id: string; readonly hash: string };

/** Installs the configured hash of the first admin token, once in the life of a cluster. */
export class AdminBootstrap {
  readonly #context: Context;
  readonly #getDigest: () => Digest | undefined;
  #isProposed = false;

  constructor(context: Context, getDigest: () => Digest | undefined) {
    this.#context = context;
    this.#getDigest = getDigest;
  }

  /**
   * The ID and hash of the configured first admin token. Undefined once the cluster has installed
   * such a token.
   */
  get pending(): Digest | undefined {
    const { isBootstrapped } = authState(this.#context.applyLoop.state.states);
    return isBootstrapped ? undefined : this.#getDigest();
  }

  /**
   * Proposes the configured admin token's hash if this server is the leader and the cluster has not
   * installed one yet.
   */
  poll(): void {
    const { host, applyLoop, requests } = this.#context;
    const digest = this.pending;
    if (digest === undefined || this.#isProposed) return;
    if (host.view().role !== 'leader' || applyLoop.state.level < authLevel) return;
    const finish = (): void => {
      this.#isProposed = false;
    };
    this.#isProposed = true;
    const operations = [{ op: 'auth.bootstrap', ...digest } as const];
    const command = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
    requests.propose([command], result => {
      if (result.type === 'appended') requests.appliedAt(result.position, finish);
      else finish();
    });
  }
}
