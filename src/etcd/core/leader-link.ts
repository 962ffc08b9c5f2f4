import { type ClusterLink, ClusterLinks } from '../../client/cluster-links.ts';
import { buildClientSecurity, listSeedServers } from '../../client/create-client.ts';
import { type Read, sendQuery } from '../../client/read/query.ts';
import { toTransactResponse } from '../../client/write/transact-response.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import type {
  Operation,
  OperationResult,
  QueryFields,
  QueryName,
} from '../../machines/runtime/registry.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import type { LocalServer } from '../../transport/local/local-server.ts';
import type { ForwardedToken } from '../../transport/wire/access.ts';
import { fromAbortReason } from '../wire/errors.ts';

/** Time limit of a request, including its retries. It is etcd's default. */
export const requestTimeoutMs = 7000;

export type ResultOf<Op extends Operation['op']> = Extract<OperationResult, { readonly op: Op }>;

/**
 * Sends a member's writes and queries to the leader, without a socket if that is the member itself.
 * The writes of one event-loop iteration form one log entry. Their session makes it safe to resend
 * them, so a change of leader delays a write instead of failing it.
 */
export class LeaderLink {
  readonly #links: ClusterLinks;

  constructor(configuration: LoadedConfiguration, localServer: LocalServer) {
    const identity = { kind: 'server', name: localServer.id } as const;
    const options = {
      clusterName: configuration.clusterName,
      servers: listSeedServers(configuration),
      pendingMaxBytes: configuration.limits.uncommittedMaxBytes,
      stallMs: configuration.timing.electionMs,
      connectsAtOnce: false,
      security: buildClientSecurity(configuration, { identity }),
    };
    this.#links = new ClusterLinks(options, { localServer });
  }

  /** Resolves with the result and its log index. An undefined token acts as the server itself. */
  async write<Op extends Operation>(
    operation: Op,
    token: ForwardedToken,
  ): Promise<{ readonly result: ResultOf<Op['op']>; readonly index: number }> {
    const request = { transaction: singleOperation(operation), idempotency: undefined };
    const response = await this.#select(token).writes.submit(request, {
      timeoutMs: requestTimeoutMs,
      token,
    });
    const { result, index } = toTransactResponse(response);
    if (result.type === 'aborted') throw fromAbortReason(result.reason);
    return { result: result.answers[0] as ResultOf<Op['op']>, index };
  }

  query<Name extends QueryName>(
    name: Name,
    query: QueryFields<Name>,
    token: ForwardedToken,
  ): Promise<Read<Name>> {
    const options = { consistency: 'lease', token } as const;
    return sendQuery(this.#select(token).calls, name, query, options, requestTimeoutMs);
  }

  reloadCredentials(): void {
    this.#links.main.directory.credentials?.store.reload();
  }

  close(): void {
    this.#links.close();
  }

  #select(token: ForwardedToken): ClusterLink {
    return token ? this.#links.forwarding : this.#links.main;
  }
}
