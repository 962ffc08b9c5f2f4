import { Counter, type Registry } from '@prometheus-io/client';
import type { MemberView } from '../../../client/cluster/member-view.ts';

/** Mirrors the servers' counts of denied requests. */
export class DenialMetrics {
  readonly #counter: Counter<string>;

  constructor(registry: Registry) {
    this.#counter = new Counter({
      name: 'gossip_raft_server_denials_total',
      help: 'Denials by the server: unauthenticated, permissionDenied, or certificate for a refused peer or connection',
      labelNames: ['server', 'reason'],
      registers: [registry],
    });
  }

  observe(members: readonly MemberView[]): void {
    this.#counter.reset();
    for (const { id: server, security } of members) {
      for (const [reason, count] of Object.entries(security?.denialsByReason ?? {}))
        this.#counter.inc({ server, reason }, count);
    }
  }
}
