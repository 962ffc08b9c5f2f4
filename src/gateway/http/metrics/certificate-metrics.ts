import { Gauge, type Registry } from '@prometheus-io/client';
import {
  type HeldCertificates,
  listHeldCertificates,
} from '../../../client/cluster/certificate-inventory.ts';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';

/** Prometheus metrics for certificate expiry, by server. */
export class CertificateMetrics {
  /** Set once the gateway listens. Without a leader, no server reports its certificates. */
  describeOwnGateway: (() => HeldCertificates) | undefined;
  readonly #validityGauge: Gauge<string>;

  constructor(registry: Registry) {
    this.#validityGauge = new Gauge({
      name: 'gossip_raft_server_certificate_validity_seconds',
      help:
        'Time until the first certificate of a kind expires: server, gateway, https, ca or ' +
        'intermediate. For a standalone gateway, `server` is its URL',
      labelNames: ['server', 'kind'],
      registers: [registry],
    });
  }

  observe(view: ClusterView): void {
    this.#validityGauge.reset();
    const ownGateway = this.describeOwnGateway?.();
    const series = [...listHeldCertificates(view), ...(ownGateway ? [ownGateway] : [])].flatMap(
      ({ server, url = '', certificates }) =>
        certificates.map(({ kind, expiresAtMs }) => ({ server: server ?? url, kind, expiresAtMs })),
    );
    // The last value of a series stays, so the earliest expiry goes last.
    for (const { expiresAtMs, ...labels } of series.sort((a, b) => b.expiresAtMs - a.expiresAtMs))
      this.#validityGauge.set(labels, Math.floor((expiresAtMs - Date.now()) / 1000));
  }
}
