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

  /** The configured digest, until the cluster has installed one. */
  get pending(): Digest | undefined {
    const { isBootstrapped } = authState(this.#context.applyLoop.state.states);
    return isBootstrapped ? undefined : this.#getDigest();
  }

  /** Proposes the digest if it is pending and this server is the leader. */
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
