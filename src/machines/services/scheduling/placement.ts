import { type ByteString, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import type { ValueOf } from '../../../common/codec/codec.ts';
import { count, fields, list, optional, text } from '../../../common/codec/codecs.ts';
import { murmur3 } from '../../../common/codec/murmur3.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { encodeMessage, type Instance, isTerminating } from '../instance.ts';
import type { ServiceNode } from '../node.ts';
import { type Constraint, nodeNameCodec, type Unit } from '../unit.ts';
import { originalWording, type Wording } from '../wording.ts';

export const weightCodec = count({ max: 1000 });
/** The weights of the placement score. The lowest score wins, after the rule of `spreadsReplicas`. */
export const weightsCodec = fields({
  /** Penalty per load level (1 to 10). */
  level: weightCodec,
  /** Penalty per recently placed instance that the reported load does not include yet. */
  recent: weightCodec,
  /** Penalty per replica of the same services that is already on the node. */
  same: weightCodec,
});
export type Weights = ValueOf<typeof weightsCodec>;

/**
 * A node gets no new instances if its last heartbeat is this much older than the newest heartbeat
 * of any node, because it may be failing.
 */
export const heartbeatLagMaxMs = 3000;
const reasonMaxBytes = 200;

/** A node's placement score, with an explanation. */
export const scoreCodec = fields({
  node: nodeNameCodec,
  /** Undefined if the node is not eligible. */
  score: optional(count()),
  /** The reason for the score. */
  why: text({ max: reasonMaxBytes }),
});
export type NodeScore = ValueOf<typeof scoreCodec>;
export const scores = list(scoreCodec);

/** The resources and instances already assigned to a node. */
export type NodeUsage = {
  recent: number;
  cpuMille: number;
  memoryMib: number;
  /** Instance counts by `unitKey`, and by `replicaKey`. */
  readonly units: Map<string, number>;
};

export const unitKey = ({ deployment, unit }: Pick<Instance, 'deployment' | 'unit'>): string =>
  `${deployment}/${unit}`;

export const replicaKey = (instance: Pick<Instance, 'deployment' | 'unit' | 'replica'>): string =>
  `${unitKey(instance)}/${instance.replica}`;

/** Whether a node with fewer replicas of the unit wins, whatever its score. */
export const spreadsReplicas = (featureLevel: number, { same }: Weights): boolean =>
  featureLevel >= featureLevels.spreadReplicas && same > 0;

/** Adds an instance to its node's usage, or subtracts it. */
export function adjustUsage(
  usage: NodeUsage,
  instance: Instance,
  { standing: nodeStatus }: ServiceNode,
  sign: 1 | -1,
) {
  usage.cpuMille += sign * instance.needs.cpuMille;
  usage.memoryMib += sign * instance.needs.memoryMib;
  // A terminating instance still reserves resources, but no longer counts towards the score.
  if (isTerminating(instance)) return;
  if (instance.epoch > (nodeStatus?.shownEpoch ?? 0)) usage.recent += sign;
  for (const key of [unitKey(instance), replicaKey(instance)])
    usage.units.set(key, (usage.units.get(key) ?? 0) + sign);
}

export const emptyUsage = (): NodeUsage => ({
  recent: 0,
  cpuMille: 0,
  memoryMib: 0,
  units: new Map(),
});

/** What a replica's volumes and dependencies demand of its placement. */
export type PlacementRestriction = {
  /** The only node on which it may start, even if that node is cordoned or draining. */
  readonly requiredNode?: string | undefined;
  /** Why it may not start anywhere now. */
  readonly waitReason?: string | undefined;
};

/** A replica that needs a node. */
export type PlacementRequest = PlacementRestriction & {
  readonly unit: Unit;
  readonly deployment: string;
  readonly replica: number;
  /** Whether the placement hints allow the node. */
  readonly isCandidate: (node: string) => boolean;
  readonly wording: Wording;
  /** The result of `spreadsReplicas`. */
  readonly spreads: boolean;
};
export type PlacementResult = {
  readonly scores: readonly NodeScore[];
  /** The chosen node, or undefined if none is eligible. */
  readonly bestNode: string | undefined;
  /** Why no node was chosen, if the scores do not explain it. */
  readonly waitReason?: string;
  /** Returns the result of `explainRejection` in the wording below feature level 11. */
  readonly explainOriginally?: () => string;
};

/** Explains why no node is eligible. The text is replicated state and must not be reworded. */
export const explainRejection = ({ scores: nodeScores, waitReason }: PlacementResult): string =>
  waitReason ??
  (nodeScores.map(({ node, why }) => `${node}: ${why}`).join('; ') || 'no server runs services');

/**
 * Whether a pending instance's message still explains the rejection. A change of the feature level
 * only rewords it, and must not add a decision for every pending instance.
 */
export const isExplainedBy = (message: ByteString, result: PlacementResult): boolean =>
  [() => explainRejection(result), result.explainOriginally].some(
    explain => explain !== undefined && encodeMessage(explain()) === message,
  );

/** The result for a replica whose services still run in an instance of another unit. */
export const waitForPreviousInstance = (wording: Wording): PlacementResult => ({
  scores: [],
  bestNode: undefined,
  waitReason: wording.previousInstanceWait,
  explainOriginally: () => originalWording.previousInstanceWait,
});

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
  const result = scoreAllowedNodes(nodes, getUsage, request, weights);
  const explainOriginally = (): string =>
    explainRejection(
      scoreAllowedNodes(nodes, getUsage, { ...request, wording: originalWording }, weights),
    );
  return result.bestNode === undefined ? { ...result, explainOriginally } : result;
}

function scoreAllowedNodes(
  nodes: readonly ServiceNode[],
  getUsage: (node: string) => NodeUsage,
  request: PlacementRequest,
  weights: Weights,
): PlacementResult {
  const { requiredNode, waitReason } = request;
  if (waitReason !== undefined) return { scores: [], bestNode: undefined, waitReason };
  if (requiredNode === undefined) return pickNode(nodes, getUsage, request, weights);
  const { scores: nodeScores, bestNode } = pickNode(
    nodes.map(node => ({ ...node, isCordoned: false, isDraining: false })),
    getUsage,
    { ...request, isCandidate: node => node === requiredNode && request.isCandidate(node) },
    weights,
  );
  const homeScores = nodeScores.filter(({ node }) => node === requiredNode);
  if (bestNode !== undefined) return { scores: homeScores, bestNode };
  const { silent } = request.wording;
  const { why = silent } = homeScores[0] ?? {};
  const cause = why === silent ? 'the server is down or unreachable' : why;
  return {
    scores: homeScores,
    bestNode,
    waitReason: `waiting for ${requiredNode}, which holds its data: ${cause}`,
  };
}

type Candidate = {
  readonly node: string;
  readonly crowding: number;
  readonly score: number;
  readonly tieBreaker: number;
};

const compareCandidates = (a: Candidate, b: Candidate): number =>
  a.crowding - b.crowding || a.score - b.score || a.tieBreaker - b.tieBreaker;

function pickNode(
  nodes: readonly ServiceNode[],
  getUsage: (node: string) => NodeUsage,
  request: PlacementRequest,
  weights: Weights,
): PlacementResult {
  const latestHeartbeatMs = Math.max(...nodes.map(({ renewedAtMs }) => renewedAtMs));
  const nodeScores: NodeScore[] = [];
  let bestCandidate: Candidate | undefined;
  for (const node of nodes) {
    const usage = getUsage(node.name);
    const isCandidate = request.isCandidate(node.name);
    const isSilent = node.isLost || latestHeartbeatMs - node.renewedAtMs > heartbeatLagMaxMs;
    const rejection = isCandidate
      ? findRejectionReason(node, usage, request, isSilent)
      : request.wording.notCandidate;
    if (rejection !== undefined) {
      nodeScores.push({
        node: node.name,
        score: undefined,
        why: truncateUtf8(rejection, reasonMaxBytes),
      });
      continue;
    }
    const { score, sameCount, why: reason } = scoreNode(node, usage, request, weights);
    nodeScores.push({ node: node.name, score, why: reason });
    const [tieBreaker] = murmur3(
      `${request.deployment}/${request.unit.name}/${request.replica}/${node.name}`,
    );
    const crowding = request.spreads ? sameCount : 0;
    const candidate = { node: node.name, crowding, score, tieBreaker };
    if (bestCandidate === undefined || compareCandidates(candidate, bestCandidate) < 0)
      bestCandidate = candidate;
  }
  return { scores: nodeScores, bestNode: bestCandidate?.node };
}

function scoreNode(
  { standing: nodeStatus }: ServiceNode,
  usage: NodeUsage,
  { deployment, unit, replica, spreads, wording }: PlacementRequest,
  weights: Weights,
): { readonly score: number; readonly sameCount: number; readonly why: string } {
  const loadLevel = nodeStatus?.level ?? 0;
  const subject = { deployment, unit: unit.name, replica };
  // The instance that this one replaces is about to leave. Counting it would crowd another node.
  const leavingCount = spreads ? (usage.units.get(replicaKey(subject)) ?? 0) : 0;
  const sameCount = (usage.units.get(unitKey(subject)) ?? 0) - leavingCount;
  const score =
    weights.level * loadLevel + weights.recent * usage.recent + weights.same * sameCount;
  return { score, sameCount, why: wording.score(loadLevel, usage.recent, sameCount) };
}

/** Returns why the unit cannot run on the node, or undefined if it can. */
function findRejectionReason(
  node: ServiceNode,
  usage: NodeUsage,
  { unit, wording }: PlacementRequest,
  isSilent: boolean,
): string | undefined {
  const { standing: nodeStatus } = node;
  if (isSilent) return wording.silent;
  if (nodeStatus === undefined) return wording.noAgent;
  if (node.isDraining) return wording.draining;
  if (node.isCordoned) return wording.cordoned;
  if (!nodeStatus.drivers.includes(unit.driver)) return wording.noDriver(unit.driver);
  const unmetConstraint = unit.constraints.find(
    constraint => !satisfiesConstraint(node, constraint),
  );
  if (unmetConstraint !== undefined)
    return wording.unmetConstraint(formatConstraint(unmetConstraint));
  const { capacity } = nodeStatus;
  if (unit.needs.cpuMille > capacity.cpuMille - usage.cpuMille && unit.needs.cpuMille > 0) {
    return wording.noCpu(capacity.cpuMille / 1000);
  }
  if (unit.needs.memoryMib > capacity.memoryMib - usage.memoryMib && unit.needs.memoryMib > 0) {
    return wording.noMemory(capacity.memoryMib);
  }
  return undefined;
}

const nodeNameLabels: readonly string[] = ['node.id', 'node.name', 'node.hostname'];

function satisfiesConstraint(
  { name, standing: nodeStatus }: ServiceNode,
  { label, value, isEqual }: Constraint,
): boolean {
  const labelValue = nodeNameLabels.includes(label)
    ? name
    : nodeStatus?.labels.find(entry => entry.label === label)?.value;
  return (labelValue === value) === isEqual;
}

const formatConstraint = ({ label, value, isEqual }: Constraint): string =>
  `${label} ${isEqual ? '==' : '!='} ${value}`;
