import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { OperationResult } from '../../machines/runtime/registry.ts';
import type { Unit } from '../../machines/services/unit.ts';

type PlacedInstances = Extract<OperationResult, { readonly op: 'services.deploy' }>['placed'];
export type PlacedService = {
  readonly service: string;
  readonly instance: string;
  /** Null if the instance is not placed yet; `message` gives the reason. */
  readonly node: string | null;
  /** The node's load level at the time of placement. */
  readonly level: number;
  readonly message: string;
};

/**
 * Lists the instance and node of each service. Services that must run on the same node form a
 * `Unit` and share its instances.
 */
export const listPlacedServices = (
  units: readonly Unit[],
  placed: PlacedInstances,
): readonly PlacedService[] =>
  units.flatMap(({ name, services }) =>
    services.flatMap(service =>
      placed
        .filter(({ unit }) => unit === name)
        .map(({ instance, node = null, level, message }) => ({
          service,
          instance,
          node,
          level,
          message: decodeUtf8(message),
        })),
    ),
  );

/** Formats the assigned node, or the reason the instance is still waiting. */
export const formatPlacement = ({ node, level, message }: PlacedService): string =>
  node === null ? `pending: ${message.replaceAll('\n', ' ')}` : `${node} (load ${level})`;
