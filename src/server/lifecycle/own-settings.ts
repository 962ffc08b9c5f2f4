import { createHash } from 'node:crypto';
import { defaultPriority } from '../../common/types.ts';
import type { ClusterConfiguration } from '../../config/cluster-configuration.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { ServerOptions } from '../core/server-options.ts';

/* The settings that a server reads only about itself. Those of the others arrive by gossip. */

const zoneMaxLength = 128;

type OwnOptions = Pick<ServerOptions, 'nodeId' | 'settings'>;
type Nodes = Pick<ClusterConfiguration, 'nodes'>;

/** Returns the zone to gossip. A long name is shortened so that it stays distinct. */
export function getOwnZone({ nodeId, settings }: OwnOptions, { nodes }: Nodes): string | undefined {
  const zone = settings?.zone || nodes[nodeId]?.zone || undefined;
  if (zone === undefined || zone.length <= zoneMaxLength) return zone;
  const hash = createHash('sha256').update(zone).digest('hex').slice(0, 16);
  // The round trip replaces half a surrogate pair, as the encoding for peers would.
  return Buffer.from(`${zone.slice(0, zoneMaxLength)}~${hash}`).toString();
}

/** Applies this server's `priority` and `zone` from an edited configuration. */
export function applyOwnSettings(
  { host }: Pick<ServerContext, 'host'>,
  options: OwnOptions,
  edited: Nodes,
): void {
  const priority = edited.nodes[options.nodeId]?.priority ?? defaultPriority;
  host.dispatch({ type: 'fitness', change: { priority } });
  host.dispatch({ type: 'zone', zone: getOwnZone(options, edited) });
}
