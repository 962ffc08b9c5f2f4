import { Gauge, type Registry } from '@prometheus-io/client';
import type { ClusterView } from '../../../client/cluster/cluster-view.ts';
import type { ClusterClient } from '../../../client/cluster-client.ts';
import { createRowCounter, type Steps } from '../../../common/steps.ts';
import type { UnitHealth } from '../../../machines/services/health.ts';

const readTimeoutMs = 1000;
/** Services with missing replicas come first. */
const servicesMax = 1000;

/** Returns nothing while no leader answers, so that a scrape still has the other metrics. */
export async function readServiceHealth(
  client: ClusterClient,
  { leader }: ClusterView,
): Promise<readonly UnitHealth[]> {
  if (leader === undefined) return [];
  const options = { consistency: 'local', server: leader } as const;
  return client.query('services.health', { deployments: undefined }, options, readTimeoutMs).then(
    ({ answer }) => answer.units,
    () => [],
  );
}

export class ServiceMetrics {
  readonly #wanted: Gauge<string>;
  readonly #healthy: Gauge<string>;
  readonly #omitted: Gauge<string>;

  constructor(registry: Registry) {
    const gauge = (
      name: string,
      help: string,
      labelNames = ['deployment', 'service'],
    ): Gauge<string> =>
      new Gauge({ name: `gossip_raft_${name}`, help, labelNames, registers: [registry] });
    this.#wanted = gauge('service_replicas', 'Replicas that the service should have');
    this.#healthy = gauge(
      'service_healthy_replicas',
      'Replicas that are healthy or have completed',
    );
    this.#omitted = gauge(
      'services_omitted',
      'Services missing from the per-service metrics because there are too many',
      [],
    );
  }

  *observe(units: readonly UnitHealth[]): Steps<void> {
    const isStepOver = createRowCounter();
    const isWhole = ({ ready, replicas }: UnitHealth): number => Number(ready >= replicas);
    const sorted = units.toSorted((a, b) => isWhole(a) - isWhole(b));
    this.#omitted.set(sorted.splice(servicesMax).length);
    for (const gauge of [this.#wanted, this.#healthy]) gauge.reset();
    for (const { deployment, service, replicas, ready } of sorted) {
      this.#wanted.set({ deployment, service }, replicas);
      this.#healthy.set({ deployment, service }, ready);
      if (isStepOver()) yield;
    }
  }
}
