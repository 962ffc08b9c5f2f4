import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { InstanceSpec, RunId } from '../../spec/driver.ts';
import { type ServiceSpec, serviceSpecSchema } from '../../spec/unit-spec.ts';

/* Labels record who owns a container. The engine stores them, so they survive agent restarts. */

/**
 * Identifies the agent that created a container, network or volume. Servers of several clusters may
 * share one container engine.
 */
export type ResourceOwner = {
  readonly cluster: string;
  readonly node: string;
  /** The agent's directory, which distinguishes clusters with the same name. */
  readonly folder: string;
};

export type Labels = Readonly<Record<string, string>>;

const prefix = 'gossip-raft.';
const name = (label: string): string => `${prefix}${label}`;

export const ownerLabels = ({ cluster, node, folder }: ResourceOwner): Labels => ({
  [name('cluster')]: cluster,
  [name('node')]: node,
  [name('folder')]: folder,
});

export const deploymentLabels = (owner: ResourceOwner, deployment: string): Labels => ({
  ...ownerLabels(owner),
  [name('deployment')]: deployment,
});

/** Returns the labels that uniquely identify one run of an instance. */
export const runLabels = (owner: ResourceOwner, { instance, epoch }: RunId): Labels => ({
  ...ownerLabels(owner),
  [name('instance')]: instance,
  [name('epoch')]: String(epoch),
});

export const instanceLabels = (owner: ResourceOwner, spec: InstanceSpec): Labels => ({
  ...runLabels(owner, spec),
  ...deploymentLabels(owner, spec.deployment),
  [name('unit')]: spec.unit,
});

/**
 * Returns labels that store the service's specification, so that a restarted agent can take over
 * the container. Fields that may hold secrets are left out.
 */
export const serviceLabels = (service: ServiceSpec, serviceCount: number): Labels => ({
  [name('service')]: JSON.stringify({ ...service, environment: {}, files: [], labels: {} }),
  [name('serviceCount')]: String(serviceCount),
});

/** Builds an engine list filter that matches resources with all of these labels. */
export const toLabelFilter = (labels: Labels): { filters: { label: string[] } } => ({
  filters: { label: Object.entries(labels).map(([label, value]) => `${label}=${value}`) },
});

const labelsSchema = z.object({
  instance: z.string(),
  epoch: z.coerce.number().int(),
  service: z.string().transform(text => serviceSpecSchema.parse(JSON.parse(text))),
  serviceCount: z.coerce.number().int(),
});
export type ParsedLabels = RunId & { readonly service: ServiceSpec; readonly serviceCount: number };

/** Parses a container's `gossip-raft.` labels. Returns undefined if they are malformed. */
export function readLabels(labels: Labels): ParsedLabels | undefined {
  const ownLabels = Object.entries(labels).filter(([label]) => label.startsWith(prefix));
  try {
    return labelsSchema.parse(
      Object.fromEntries(ownLabels.map(([label, value]) => [label.slice(prefix.length), value])),
    );
  } catch {
    return undefined;
  }
}

/** Returns a key shared by all resources of one run of an instance. */
export const getRunKey = (labels: Labels): string =>
  `${labels[name('instance')]} ${labels[name('epoch')]}`;

export const getDeploymentLabel = (labels: Labels): string | undefined =>
  labels[name('deployment')];

/** Builds a readable resource name, with a hash suffix that avoids clashes between servers. */
export function resourceName(owner: ResourceOwner, ...parts: readonly (string | number)[]): string {
  const hash = createHash('sha256').update(JSON.stringify(owner)).digest('hex').slice(0, 8);
  return [...parts, hash].join('.');
}
