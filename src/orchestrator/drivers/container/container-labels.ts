import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { Start, Work } from '../../spec/driver.ts';
import { type ServiceWork, serviceWorkShape } from '../../spec/unit-spec.ts';

/* Whose a container is: the engine remembers, whoever is started again meanwhile. */

/** Several servers, also of several clusters, may share an engine. */
export type Home = {
  readonly cluster: string;
  readonly node: string;
  /** Of the agent: two clusters may have the same name. */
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

/** What tells one start of an instance from all others. */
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

/** With all that is needed to look after it; what nobody else shall read is left out. */
export const serviceLabels = (service: ServiceWork, serviceCount: number): Labels => ({
  [name('service')]: JSON.stringify({ ...service, environment: {}, files: [], labels: {} }),
  [name('serviceCount')]: String(serviceCount),
});

/** How an engine is asked for all that has these labels. */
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

/** Undefined: it has labels of ours that no version of this program has given. */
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

/** The same for all that belongs to one start of an instance. */
export const startKeyIn = (labels: Labels): string =>
  `${labels[name('instance')]} ${labels[name('epoch')]}`;

export const deploymentIn = (labels: Labels): string | undefined => labels[name('deployment')];

/** People read the words; the rest keeps apart what other servers call alike. */
export function nameFor(home: Home, ...words: readonly (string | number)[]): string {
  const place = createHash('sha256').update(JSON.stringify(home)).digest('hex').slice(0, 8);
  return [...words, place].join('.');
}
