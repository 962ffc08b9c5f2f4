import { encodeCommand } from '../../machines/runtime/command.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { HostContext } from './host-context.ts';
import type { ProposalOptions } from './pending-requests.ts';

/** Proposes operations as the leader, and resolves to whether they were applied. */
export const proposeTick = (
  { requests }: Pick<HostContext, 'requests'>,
  operations: readonly Operation[],
  options?: ProposalOptions,
): Promise<boolean> =>
  new Promise(resolve => {
    const tick = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
    requests.propose(
      [tick],
      result =>
        result.type === 'appended' ? requests.appliedAt(result.position, resolve) : resolve(false),
      options,
    );
  });
