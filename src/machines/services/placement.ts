import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import type { ValueOf } from '../../common/codec/codec.ts';
import { count, fields, list, optional, text } from '../../common/codec/codecs.ts';
import { murmur3 } from '../../common/codec/murmur3.ts';
import { type Instance, isTerminating } from './instance.ts';
import type { ServiceNode } from './node.ts';
import { type Constraint, nodeName, type Unit } from './unit.ts';

export const weight = count({ max: 1000 });
/** The weights of the placement score. The node with the lowest score wins. */
export const weightsCodec = fields({
  /** Penalty per load level (1 to 10). */
  level: weight,
  /** Penalty per recently placed instance that the reported load does not include yet. */
  recent: weight,
  /** Penalty per replica of the same services that is already on the node. */
  same: weight,
});
export type Weights = ValueOf<typeof weightsCodec>;

/**
 * A node gets no new instances if its last heartbeat is this much older than the newest heartbeat
 * of any node, because it may be failing.
 */
const silentMaxMs = 3000;
const reasonMaxBytes = 200;

/** A node's placement score, with an explanation. */
export const scoreCodec = fields({
  node: nodeName,
  /** Undefined if the node is not eligible. */
  score: optional(count()),
  why: text({ max: reasonMaxBytes }),
});
export type NodeScore = ValueOf<typeof scoreCodec>;
export const scores = list(scoreCodec);

/** The resources and instances already assigned to a node. */
export type NodeUsage = {
  recent: number;
  cpuMille: number;
  memoryMib: number;
  readonly units: Map<string, number>;
};

export const unitKey = ({ deployment, unit }: Pick<Instance, 'deployment' | 'unit'>): string =>
  `${deployment}/${unit}`;

/** Adds an instance to its node's usage, or subtracts it. */
export function adjustUsage(
  usage: NodeUsage,
  instance: Instance,
  { standing }: ServiceNode,
  sign: 1 | -1,
) {
  usage.cpuMille += sign * instance.needs.cpuMille;
  usage.memoryMib += sign * instance.needs.memoryMib;
  // A terminating instance still reserves resources, but no longer counts towards the score.
  if (isTerminating(instance)) return;
  if (instance.epoch > (standing?.shownEpoch ?? 0)) usage.recent += sign;
  const key = unitKey(instance);
  usage.units.set(key, (usage.units.get(key) ?? 0) + sign);
}

export const emptyUsage = (): NodeUsage => ({
  recent: 0,
  cpuMille: 0,
  memoryMib: 0,
  units: new Map(),
});

/** A replica that needs a node. */
export type PlacementRequest = {
  readonly unit: Unit;
  readonly deployment: string;
  readonly replica: number;
  /** Whether the placement hints allow the node. */
  readonly isCandidate: (node: string) => boolean;
};
export type PlacementResult = {
  readonly scores: readonly NodeScore[];
  /** The chosen node, or undefined if none is eligible. */
  readonly best: string | undefined;
};

/**
 * Scores all nodes and picks the eligible one with the lowest score. It uses only integers and
 * replicated state, so all servers agree. Ties are broken by a hash of the replica and node names,
 * which spreads instances evenly.
 */
export function scoreNodes(
  nodes: readonly ServiceNode[],
  getUsage: (node: string) => NodeUsage,
  request: PlacementRequest,
  weights: Weights,
): PlacementResult {
  const latestHeartbeatMs = Math.max(...nodes.map(({ renewedAtMs }) => renewedAtMs));
  const nodeScores: NodeScore[] = [];
  let best:
    | { readonly node: string; readonly score: number; readonly tieBreaker: number }
    | undefined;
  for (const node of nodes) {
    const usage = getUsage(node.name);
    const isCandidate = request.isCandidate(node.name);
    const isSilent = node.isLost || latestHeartbeatMs - node.renewedAtMs > silentMaxMs;
    const rejection = isCandidate
      ? findRejectionReason(node, usage, request.unit, isSilent)
      : 'it is to run elsewhere';
    if (rejection !== undefined) {
      nodeScores.push({
        node: node.name,
        score: undefined,
        why: truncateUtf8(rejection, reasonMaxBytes),
      });
      continue;
    }
    const { score, why } = scoreNode(node, usage, request, weights);
    nodeScores.push({ node: node.name, score, why });
    const [tieBreaker] = murmur3(
      `${request.deployment}/${request.unit.name}/${request.replica}/${node.name}`,
    );
    const isBetter =
      best === undefined ||
      score < best.score ||
      (score === best.score && tieBreaker < best.tieBreaker);
    if (isBetter) best = { node: node.name, score, tieBreaker };
  }
  return { scores: nodeScores, best: best?.node };
}

function scoreNode(
  { standing }: ServiceNode,
  usage: NodeUsage,
  { deployment, unit }: PlacementRequest,
  weights: Weights,
): { readonly score: number; readonly why: string } {
  const level = standing?.level ?? 0;
  const sameUnitCount = usage.units.get(unitKey({ deployment, unit: unit.name })) ?? 0;
  const score =
    weights.level * level + weights.recent * usage.recent + weights.same * sameUnitCount;
  return { score, why: `load ${level}, ${usage.recent} new, ${sameUnitCount} of the same` };
}

/**
 * Returns why the unit cannot run on the node, or undefined if it can. The text is replicated state
 * and must not be reworded.
 */
function findRejectionReason(
  node: ServiceNode,
  usage: NodeUsage,
  unit: Unit,
  isSilent: boolean,
): string | undefined {
  const { standing } = node;
  if (isSilent) return 'nothing is heard of it';
  if (standing === undefined) return 'it runs no services';
  if (node.isDraining) return 'it drains';
  if (node.isCordoned) return 'it is cordoned';
  if (!standing.drivers.includes(unit.driver)) return `it has no driver ${unit.driver}`;
  const unmet = unit.constraints.find(constraint => !satisfiesConstraint(node, constraint));
  if (unmet !== undefined) return `it is not ${formatConstraint(unmet)}`;
  const { capacity } = standing;
  if (unit.needs.cpuMille > capacity.cpuMille - usage.cpuMille && unit.needs.cpuMille > 0) {
    return `of its ${capacity.cpuMille / 1000} CPUs too much is taken`;
  }
  if (unit.needs.memoryMib > capacity.memoryMib - usage.memoryMib && unit.needs.memoryMib > 0) {
    return `of its ${capacity.memoryMib} MiB too much is taken`;
  }
  return undefined;
}

const nodeNameLabels: readonly string[] = ['node.id', 'node.name', 'node.hostname'];

function satisfiesConstraint(
  { name, standing }: ServiceNode,
  { label, value, isEqual }: Constraint,
): boolean {
  const labelValue = nodeNameLabels.includes(label)
    ? name
    : standing?.labels.find(entry => entry.label === label)?.value;
  return (labelValue === value) === isEqual;
}

const formatConstraint = ({ label, value, isEqual }: Constraint): string =>
  `${label} ${isEqual ? '==' : '!='} ${value}`;
