import type { NetworkMember } from '../../../machines/services/networks.ts';
import type { InstanceSpec } from '../../spec/driver.ts';
import type { ContainerEngine } from './container-engine.ts';
import { buildResourceName, type ResourceOwner } from './container-labels.ts';

/** Provides the networks that span a deployment, and the service names on them. */
export type NetworkProvider = {
  /** Sets the engine on which this node's containers run. */
  attach(engine: ContainerEngine): void;
  /** Resolves once an instance's networks exist and the names on them work. */
  prepare(spec: InstanceSpec): Promise<void>;
  /** Makes newly started containers reachable. Never rejects: a failure is retried later. */
  announce(): Promise<void>;
};

/** Returns the engine's name for a deployment-wide network. */
export function getSharedNetworkName(
  owner: ResourceOwner,
  deployment: string,
  { name, isInternal, externalName }: Omit<NetworkMember['networks'][number], 'aliases'>,
): string {
  if (externalName !== undefined) return externalName;
  // Names may contain dots, so the hash must tell `a.b` and `c` from `a` and `b.c`. It also covers
  // `isInternal`, which an engine cannot change for an existing network.
  const scope = { ...owner, folder: JSON.stringify([owner.folder, deployment, name, isInternal]) };
  return buildResourceName(scope, deployment, name);
}

/** Docker always isolates bridge networks from each other, and Podman only those that ask for it. */
export const getIsolationOptions = (isPodman: boolean): Record<string, string> =>
  isPodman ? { isolate: 'true' } : {};
