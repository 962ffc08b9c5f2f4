import type { QueryResult } from '../../machines/runtime/registry.ts';

export type Volumes = Omit<QueryResult<'services.volumes'>, 'isTracked'>;

/** Describes where a deployment's data is, and the move in progress, if any. */
export const toVolumesBody = ({ volumes, moves: [move] }: Volumes) => ({
  volumes: volumes.map(({ name, kind, services, replica, isShared, node, isMovable, message }) => ({
    name,
    kind,
    services,
    replica: isShared ? null : replica,
    node,
    movable: isMovable,
    message,
  })),
  move:
    move === undefined
      ? null
      : {
          volumes: move.transfers.map(({ source }) => source.name),
          to: move.to,
          phase: move.phase,
        },
});
