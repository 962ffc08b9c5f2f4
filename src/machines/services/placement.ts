import { cutText } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { hashOf } from '../../common/codec/murmur3.ts';
import { type Instance, isLeaving } from './instance.ts';
import type { ServiceNode } from './node.ts';
import { type Constraint, nodeName, type Unit } from './unit.ts';

export const weight = count({ max: 1000 });
/** The weights of the placement score. The node with the lowest score wins. */
export const weightsShape = fields({
  /** Penalty per load level (1 to 10). */
  level: weight,
  /** Penalty per recently placed instance that the reported load does not include yet. */
  recent: weight,
  /** Penalty per instance of the same unit on the node. */
  same: weight,
});
export type Weights = ValueOf<typeof weightsShape>;

/**
 * A node whose heartbeat lags the newest by more than this may be failing and gets no instances.
 */
const silentMaxMs = 3000;
const whyMaxBytes = 200;

/** A node's placement score, with an explanation. */
export const scoreShape = fields({
  node: nodeName,
  /** Undefined if the node is not eligible. */
  score: optional(count()),
  why: text({ max: whyMaxBytes }),
});
export type NodeScore = ValueOf<typeof scoreShape>;
export const scores = list(scoreShape);

/** The resources and instances already assigned to a node. */
export type Tally = {
  recent: number;
  cpuMille: number;
  memoryMib: number;
  readonly units: Map<string, number>;
};

export const unitKey = ({ deployment, unit }: Pick<Instance, 'deployment' | 'unit'>): string =>
  `${deployment}/${unit}`;

/** Adds an instance to its node's usage, or subtracts it. */
export function tally(counts: Tally, instance: Instance, { standing }: ServiceNode, by: 1 | -1) {
  counts.cpuMille += by * instance.needs.cpuMille;
  counts.memoryMib += by * instance.needs.memoryMib;
  // A terminating instance still reserves resources, but no longer counts towards the score.
  if (isLeaving(instance)) return;
  if (instance.epoch > (standing?.shownEpoch ?? 0)) counts.recent += by;
  const key = unitKey(instance);
  counts.units.set(key, (counts.units.get(key) ?? 0) + by);
}

export const emptyTally = (): Tally => ({
  recent: 0,
  cpuMille: 0,
  memoryMib: 0,
  units: new Map(),
});

/** A replica that needs a node. */
export type Seeker = {
  readonly unit: Unit;
  readonly deployment: string;
  readonly replica: number;
  /** Whether the placement hints allow the node. */
  readonly isMeant: (node: string) => boolean;
};
export type Placing = {
  readonly scores: readonly NodeScore[];
  /** The chosen node, or undefined if none is eligible. */
  readonly best: string | undefined;
};

/**
 * Scores all nodes and picks the eligible one with the lowest score. It uses only integers and
 * replicated state, so all servers agree. Ties are broken by a hash of the replica and node names,
 * which spreads instances evenly.
 */
export function judge(
  nodes: readonly ServiceNode[],
  tallyOf: (node: string) => Tally,
  seeker: Seeker,
  weights: Weights,
): Placing {
  const heardAtMs = Math.max(...nodes.map(({ renewedAtMs }) => renewedAtMs));
  const all: NodeScore[] = [];
  let best: { readonly node: string; readonly score: number; readonly lot: number } | undefined;
  for (const node of nodes) {
    const on = tallyOf(node.name);
    const isMeant = seeker.isMeant(node.name);
    const isSilent = node.isLost || heardAtMs - node.renewedAtMs > silentMaxMs;
    const against = isMeant ? objection(node, on, seeker.unit, isSilent) : 'it is to run elsewhere';
    if (against !== undefined) {
      all.push({ node: node.name, score: undefined, why: cutText(against, whyMaxBytes) });
      continue;
    }
    const { score, why } = scoreOf(node, on, seeker, weights);
    all.push({ node: node.name, score, why });
    const [lot] = hashOf(`${seeker.deployment}/${seeker.unit.name}/${seeker.replica}/${node.name}`);
    const isBetter =
      best === undefined || score < best.score || (score === best.score && lot < best.lot);
    if (isBetter) best = { node: node.name, score, lot };
  }
  return { scores: all, best: best?.node };
}

function scoreOf(
  { standing }: ServiceNode,
  on: Tally,
  { deployment, unit }: Seeker,
  weights: Weights,
): { readonly score: number; readonly why: string } {
  const level = standing?.level ?? 0;
  const same = on.units.get(unitKey({ deployment, unit: unit.name })) ?? 0;
  const score = weights.level * level + weights.recent * on.recent + weights.same * same;
  return { score, why: `load ${level}, ${on.recent} new, ${same} of the same` };
}

/**
 * Returns why the unit cannot run on the node, or undefined if it can. The text is replicated state
 * and must not be reworded.
 */
function objection(
  node: ServiceNode,
  on: Tally,
  unit: Unit,
  isSilent: boolean,
): string | undefined {
  const { standing } = node;
  if (isSilent) return 'nothing is heard of it';
  if (standing === undefined) return 'it runs no services';
  if (node.isDraining) return 'it drains';
  if (node.isCordoned) return 'it is cordoned';
  if (!standing.drivers.includes(unit.driver)) return `it has no driver ${unit.driver}`;
  const unmet = unit.constraints.find(constraint => !fulfils(node, constraint));
  if (unmet !== undefined) return `it is not ${constraintText(unmet)}`;
  const { capacity } = standing;
  if (unit.needs.cpuMille > capacity.cpuMille - on.cpuMille && unit.needs.cpuMille > 0) {
    return `of its ${capacity.cpuMille / 1000} CPUs too much is taken`;
  }
  if (unit.needs.memoryMib > capacity.memoryMib - on.memoryMib && unit.needs.memoryMib > 0) {
    return `of its ${capacity.memoryMib} MiB too much is taken`;
  }
  return undefined;
}

const ownLabels: readonly string[] = ['node.id', 'node.name', 'node.hostname'];

function fulfils({ name, standing }: ServiceNode, { label, value, isEqual }: Constraint): boolean {
  const found = ownLabels.includes(label)
    ? name
    : standing?.labels.find(one => one.label === label)?.value;
  return (found === value) === isEqual;
}

const constraintText = ({ label, value, isEqual }: Constraint): string =>
  `${label} ${isEqual ? '==' : '!='} ${value}`;
