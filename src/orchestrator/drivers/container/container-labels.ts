import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { Start, Work } from '../../spec/driver.ts';
import { type ServiceWork, serviceWorkShape } from '../../spec/unit-spec.ts';

/* Labels record who owns a container. The engine stores them, so they survive agent restarts. */

/** Identifies the owning agent. Servers of several clusters may share one engine. */
export type Home = {
  readonly cluster: string;
  readonly node: string;
  /** The agent's directory, which distinguishes clusters with the same name. */
  readonly folder: string;
};

export type Labels = Readonly<Record<string, string>>;

const prefix = 'gossip-raft.';
const name = (label: string): string => `${prefix}${label}`;

export const homeLabels = ({ cluster, node, folder }: Home): Labels => ({
  [name('cluster')]: cluster,
  [name('node')]: node,
  [name('folder')]: folder,
});

export const deploymentLabels = (home: Home, deployment: string): Labels => ({
  ...homeLabels(home),
  [name('deployment')]: deployment,
});

/** Returns the labels that uniquely identify one run of an instance. */
export const startLabels = (home: Home, { instance, epoch }: Start): Labels => ({
  ...homeLabels(home),
  [name('instance')]: instance,
  [name('epoch')]: String(epoch),
});

export const workLabels = (home: Home, work: Work): Labels => ({
  ...startLabels(home, work),
  ...deploymentLabels(home, work.deployment),
  [name('unit')]: work.unit,
});

/**
 * Stores the service spec needed to adopt a container, without the fields that may hold secrets.
 */
export const serviceLabels = (service: ServiceWork, serviceCount: number): Labels => ({
  [name('service')]: JSON.stringify({ ...service, environment: {}, files: [], labels: {} }),
  [name('serviceCount')]: String(serviceCount),
});

/** Builds an engine list filter that matches resources with all of these labels. */
export const filterOf = (labels: Labels): { filters: { label: string[] } } => ({
  filters: { label: Object.entries(labels).map(([label, value]) => `${label}=${value}`) },
});

const labelled = z.object({
  instance: z.string(),
  epoch: z.coerce.number().int(),
  service: z.string().transform(text => serviceWorkShape.parse(JSON.parse(text))),
  serviceCount: z.coerce.number().int(),
});
export type Labelled = Start & { readonly service: ServiceWork; readonly serviceCount: number };

/** Parses a container's `gossip-raft.` labels. Returns undefined if they are malformed. */
export function readLabels(labels: Labels): Labelled | undefined {
  const own = Object.entries(labels).filter(([label]) => label.startsWith(prefix));
  try {
    return labelled.parse(
      Object.fromEntries(own.map(([label, value]) => [label.slice(prefix.length), value])),
    );
  } catch {
    return undefined;
  }
}

/** Returns a key shared by all resources of one run of an instance. */
export const startKeyIn = (labels: Labels): string =>
  `${labels[name('instance')]} ${labels[name('epoch')]}`;

export const deploymentIn = (labels: Labels): string | undefined => labels[name('deployment')];

/** Builds a readable resource name, with a hash suffix that avoids clashes between servers. */
export function nameFor(home: Home, ...words: readonly (string | number)[]): string {
  const place = createHash('sha256').update(JSON.stringify(home)).digest('hex').slice(0, 8);
  return [...words, place].join('.');
}
