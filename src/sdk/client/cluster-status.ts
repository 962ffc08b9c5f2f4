import { guardMethods } from '../../common/errors/surplus-arguments.ts';
import { type CallOptions, checkCallOptions } from './arguments/call-options.ts';
import type { ClientSession, StatusBody } from './transport/transport.ts';

export type MemberStatus = {
  readonly id: string;
  /** `host:port` */
  readonly address: string;
  readonly reachable: boolean;
  readonly voter: boolean;
  /** Such as `leader` or `follower`. Undefined if the server is unreachable. */
  readonly role: string | undefined;
  /** The last log index that the server is known to have applied. */
  readonly appliedIndex: number | undefined;
  /** The software version. Undefined if the server is unreachable. */
  readonly version: string | undefined;
};

export type ClusterStatus = {
  readonly name: string;
  /** `RED` means that the cluster does not serve requests. */
  readonly health: StatusBody['health'];
  /** Explains `health`. */
  readonly reason: string;
  /** The number of further server failures that the cluster tolerates. */
  readonly survives: number;
  readonly leader: string | undefined;
  readonly term: number;
  readonly commitIndex: number;
  readonly members: readonly MemberStatus[];
  /** Describes the membership changes in progress. */
  readonly changes: readonly string[];
};

export class ClusterInfo {
  readonly #session: ClientSession;

  constructor(session: ClientSession) {
    this.#session = session;
  }

  /** Returns the health and the members of the cluster. It also works without a leader. */
  async status(options: CallOptions = {}): Promise<ClusterStatus> {
    checkCallOptions(options, 'cluster.status: options');
    const body = await this.#session.read(options, (transport, attempt) =>
      transport.getStatus(attempt),
    );
    const { cluster: name, health, reason, survives, term, changes } = body;
    return {
      name,
      health,
      reason,
      survives,
      leader: body.leader ?? undefined,
      term,
      commitIndex: body.commit_index,
      members: body.members.map(decodeMember),
      changes,
    };
  }
}
guardMethods(ClusterInfo.prototype, 'cluster', { status: 1 });

const decodeMember = (member: StatusBody['members'][number]): MemberStatus => ({
  id: member.id,
  address: member.address,
  reachable: member.reachable,
  voter: member.voter,
  role: member.role ?? undefined,
  appliedIndex: member.applied_index ?? undefined,
  version: member.version ?? undefined,
});
