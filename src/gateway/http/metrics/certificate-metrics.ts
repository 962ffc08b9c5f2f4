import { Gauge, type Registry } from 'prom-client';
import type { MemberView } from '../../../client/cluster/member-view.ts';

/** Prometheus metrics for certificate expiry, by server. */
export class CertificateMetrics {
  readonly #validityGauge: Gauge;

  constructor(registry: Registry) {
    this.#validityGauge = new Gauge({
      name: 'gossip_raft_server_certificate_validity_seconds',
      help: 'Time until the certificate (kind server) or the first trusted CA (kind ca) expires',
      labelNames: ['server', 'kind'],
      registers: [registry],
    });
  }

  observe(members: readonly MemberView[]): void {
    this.#validityGauge.reset();
    for (const { id: server, security } of members) {
      if (!security?.certificate) continue;
      const setValidityGauge = (kind: string, atMs: number): void =>
        this.#validityGauge.set({ server, kind }, Math.floor((atMs - Date.now()) / 1000));
      setValidityGauge('server', security.certificate.expiresAtMs);
      setValidityGauge(
        'ca',
        Math.min(...security.authorities.map(({ expiresAtMs }) => expiresAtMs)),
      );
    }
  }
}
