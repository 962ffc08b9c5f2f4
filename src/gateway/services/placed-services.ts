import type { ClusterClient } from '../../client/cluster-client.ts';
import { textOf } from '../../common/codec/byte-string.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { Answer } from '../../machines/runtime/registry.ts';
import type { Unit } from '../../machines/services/unit.ts';

type Placed = Extract<Answer, { readonly op: 'services.deploy' }>['placed'];
export type PlacedService = {
  readonly service: string;
  readonly instance: string;
  /** Null: it waits, and the message says why. */
  readonly node: string | null;
  /** The load of the node, as the decision knew it. */
  readonly level: number;
  readonly message: string;
};

/** Where each service has gone; those that stay together are one instance. */
export const placedServices = (units: readonly Unit[], placed: Placed): readonly PlacedService[] =>
  units.flatMap(({ name, services }) =>
    services.flatMap(service =>
      placed
        .filter(({ unit }) => unit === name)
        .map(({ instance, node = null, level, message }) => ({
          ...{ service, instance, node, level, message: textOf(message) },
        })),
    ),
  );

/** Where it has gone, in words. */
export const whereText = ({ node, level, message }: PlacedService): string =>
  node === null ? `waits: ${message.replaceAll('\n', ' ')}` : `${node} (load ${level})`;

/** Has a majority say how loaded it is, where the configuration wants that before each decision. */
export async function holdBallot(
  client: ClusterClient,
  workloads: Pick<Workloads, 'placement'> | undefined,
  timeoutMs: number,
): Promise<void> {
  if (workloads?.placement !== 'ballot') return;
  await client.query('services.ballot', {}, { consistency: 'quorum' }, timeoutMs);
}
