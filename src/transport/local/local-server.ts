import type { Metadata } from '@grpc/grpc-js';
import type { Config } from '../../consensus/state/types.ts';
import type { Description__Output as Description } from '../generated/gossipraft/Description.ts';
import type { CallSecurity } from '../grpc/call-security.ts';
import type { LocalClientCall } from './local-call.ts';

/** The RPCs that carry writes and reads. All others use the network. */
export type LocalMethod = 'PutEntries' | 'AckEntries' | 'Queries';

/** A `leaderless` server has caught up with a leader, but knows none now. */
export type Readiness = 'ready' | 'leaderless' | 'unready';

/** A server in the client's own process, which the client can call without a socket. */
export type LocalServer = {
  readonly id: string;
  /** Returns the newest membership that the server knows. */
  getConfig?(): Config | undefined;
  isLeader?(): boolean;
  getReadiness?(): Readiness;
  /** Returns the server's status as DescribeServer does, but without an access check. */
  readonly describe?: () => Description;
  /**
   * Starts a call with the identity that a connection would have. Returns undefined if the server's
   * security mode would not admit such a connection.
   */
  call(
    method: LocalMethod,
    caller: { readonly metadata: Metadata; readonly security: CallSecurity },
    request?: unknown,
  ): LocalClientCall | undefined;
};
