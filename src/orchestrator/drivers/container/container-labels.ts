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

const labelPrefix = 'gossip-raft.';
const prefixLabel = (label: string): string => `${labelPrefix}${label}`;

export const buildOwnerLabels = ({ cluster, node, folder }: ResourceOwner): Labels => ({
  [prefixLabel('cluster')]: cluster,
  [prefixLabel('node')]: node,
  [prefixLabel('folder')]: folder,
});

export const buildDeploymentLabels = (owner: ResourceOwner, deployment: string): Labels => ({
  ...buildOwnerLabels(owner),
  [prefixLabel('deployment')]: deployment,
});

/** Returns the labels that uniquely identify one run of an instance. */
export const buildRunLabels = (owner: ResourceOwner, { instance, epoch }: RunId): Labels => ({
  ...buildOwnerLabels(owner),
  [prefixLabel('instance')]: instance,
  [prefixLabel('epoch')]: String(epoch),
});

export const buildInstanceLabels = (owner: ResourceOwner, spec: InstanceSpec): Labels => ({
  ...buildRunLabels(owner, spec),
  ...buildDeploymentLabels(owner, spec.deployment),
  [prefixLabel('unit')]: spec.unit,
});

/**
 * Returns labels that store the service's specification, so that a restarted agent can take over
 * the container. Fields that may hold secrets are left out.
 */
export const buildServiceLabels = (service: ServiceSpec, serviceCount: number): Labels => ({
  [prefixLabel('service')]: JSON.stringify(withoutSecrets(service)),
  [prefixLabel('serviceCount')]: String(serviceCount),
});

export const withoutSecrets = ({ inlineFiles: _, ...service }: ServiceSpec): ServiceSpec => ({
  ...service,
  environment: {},
  files: [],
  labels: {},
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
  const ownLabels = Object.entries(labels).filter(([label]) => label.startsWith(labelPrefix));
  try {
    return labelsSchema.parse(
      Object.fromEntries(
        ownLabels.map(([label, value]) => [label.slice(labelPrefix.length), value]),
      ),
    );
  } catch {
    return undefined;
  }
}

export const readRunId = (labels: Labels): RunId => ({
  instance: labels[prefixLabel('instance')] ?? '',
  epoch: Number(labels[prefixLabel('epoch')]),
});

/** Returns a key shared by all resources of one run of an instance. */
export const getRunKey = (labels: Labels): string =>
  `${labels[prefixLabel('instance')]} ${labels[prefixLabel('epoch')]}`;

export const getDeploymentLabel = (labels: Labels): string | undefined =>
  labels[prefixLabel('deployment')];

/** Builds a readable resource name, with a hash suffix that avoids clashes between servers. */
export function buildResourceName(
  owner: ResourceOwner,
  ...parts: readonly (string | number)[]
): string {
  const hash = createHash('sha256').update(JSON.stringify(owner)).digest('hex').slice(0, 8);
  return [...parts, hash].join('.');
}
